#pragma once
#include <stddef.h>
#include <uchardet/uchardet.h>

// <wchar.h> declares this only with _XOPEN_SOURCE, which Swift does not define.
int wcwidth(wchar_t);
