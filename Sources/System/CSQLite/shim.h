#pragma once
#include <sqlite3.h>

// Swift does not import SQLITE_TRANSIENT. An empty blob must not be bound as NULL.
static inline int huddle_bind_blob(sqlite3_stmt *statement, int index, const void *bytes, int count) {
    return sqlite3_bind_blob(statement, index, count ? bytes : "", count, SQLITE_TRANSIENT);
}
