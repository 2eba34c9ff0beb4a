#pragma once
#include <sqlite3.h>

// Swift does not import SQLITE_TRANSIENT. An empty blob must not be bound as NULL.
static inline int huddle_bind_blob(sqlite3_stmt *statement, int index, const void *bytes, int count) {
    return sqlite3_bind_blob(statement, index, count ? bytes : "", count, SQLITE_TRANSIENT);
}

// Swift does not import variadic functions.
static inline int huddle_skip_checkpoint_on_close(sqlite3 *database) {
    return sqlite3_db_config(database, SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, 1, (int *)0);
}
