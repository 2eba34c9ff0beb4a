// The parts of Swift's concurrency runtime that Swift code cannot call.

#ifndef C_CONCURRENCY_H
#define C_CONCURRENCY_H

#include <stdbool.h>

/// Takes a job on the thread that enqueues it, or leaves it to the global executor.
typedef bool (*concurrency_taker)(void *job);

/// From now on every job for the global executor is offered to `taker`; once in a process.
void concurrency_offer_jobs(concurrency_taker taker);

/// Hands a job to the global executor without offering it.
void concurrency_enqueue(void *job);

/// The same as `Task.isCancelled`, without its reference counting.
bool concurrency_is_cancelled(void);

/// What to call when a task is cancelled.
typedef struct {
    void (*call)(void *context);
    void *context;
} concurrency_handler;

/// Adds a cancellation handler to the current task, and returns its record; a cancelled task calls it at once.
void *concurrency_add_cancellation_handler(concurrency_handler *handler);

/// Removes the handler that the current task added last, and waits if another thread is calling it.
void concurrency_remove_cancellation_handler(void *record);

#endif
