#define _GNU_SOURCE
#include "CLinux.h"

#include <execinfo.h>
#include <signal.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

static const char *const names[NSIG] = {
    [SIGILL] = "SIGILL", [SIGTRAP] = "SIGTRAP", [SIGABRT] = "SIGABRT",
    [SIGBUS] = "SIGBUS", [SIGFPE] = "SIGFPE",   [SIGSEGV] = "SIGSEGV",
};
static struct sigaction previous[NSIG];
static char signal_stack[1 << 18];

static char *append_number(char *end, uint64_t number) {
    if (number >= 10) end = append_number(end, number / 10);
    *end = (char)('0' + number % 10);
    return end + 1;
}

// The heap may be damaged or locked, so nothing here allocates.
static void report(int number, siginfo_t *info, void *context __attribute__((unused))) {
    char line[128];
    char *end = stpcpy(stpcpy(line, "huddle: the node has crashed with "), names[number]);
    end = append_number(stpcpy(end, " at Unix time "), (uint64_t)time(NULL));
    end = stpcpy(end, "; its call stack follows\n");
    void *frames[12];
    if (write(2, line, (size_t)(end - line)) > 0) backtrace_symbols_fd(frames, backtrace(frames, 12), 2);
    if (info->si_code > 0 && number != SIGTRAP) {
        // The instruction faults again, so a sanitizer or Swift's backtracer sees the original context.
        sigaction(number, &previous[number], NULL);
    } else {
        signal(number, SIG_DFL);
        raise(number);
    }
}

void linux_report_crashes(void) {
    // The first call loads the unwinder, which allocates.
    void *frame;
    backtrace(&frame, 1);
    stack_t stack = {.ss_sp = signal_stack, .ss_size = sizeof signal_stack}, present;
    if (sigaltstack(NULL, &present) == 0 && present.ss_flags & SS_DISABLE) sigaltstack(&stack, NULL);
    struct sigaction action = {.sa_sigaction = report, .sa_flags = SA_SIGINFO | SA_ONSTACK};
    for (int number = 1; number < NSIG; number++) {
        if (names[number]) sigaction(number, &action, &previous[number]);
    }
}
