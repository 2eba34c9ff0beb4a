#include "CBuildInfo.h"

const char *huddle_build_commit(void) { return HUDDLE_COMMIT; }
