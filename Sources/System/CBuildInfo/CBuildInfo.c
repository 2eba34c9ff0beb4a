#include "CBuildInfo.h"

// The shipped build links a second copy of this file, compiled with HUDDLE_COMMIT. If SwiftPM passed that
// definition, every new commit would recompile the modules that depend on this one.
#ifdef HUDDLE_COMMIT
const char *huddle_build_commit(void) { return HUDDLE_COMMIT; }
#else
__attribute__((weak)) const char *huddle_build_commit(void) { return ""; }
#endif
