#pragma once

/// The value of HUDDLE_COMMIT at build time, or an empty string.
const char *_Nonnull huddle_build_commit(void);
