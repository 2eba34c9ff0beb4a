#include "CConcurrency.h"

#define SWIFT_CALL __attribute__((swiftcall))
#define SWIFT_CONTEXT __attribute__((swift_context))

// The runtime functions behind `Task.isCancelled` and `withTaskCancellationHandler`.
SWIFT_CALL void *swift_task_getCurrent(void);
SWIFT_CALL bool swift_task_isCancelled(void *task);
SWIFT_CALL void *swift_task_addCancellationHandler(SWIFT_CALL void (*call)(SWIFT_CONTEXT void *), void *context);
SWIFT_CALL void swift_task_removeCancellationHandler(void *record);

bool concurrency_is_cancelled(void) {
    void *task = swift_task_getCurrent();
    return task && swift_task_isCancelled(task);
}

SWIFT_CALL static void call_handler(SWIFT_CONTEXT void *context) {
    const concurrency_handler *handler = context;
    handler->call(handler->context);
}

void *concurrency_add_cancellation_handler(concurrency_handler *handler) {
    return swift_task_addCancellationHandler(call_handler, handler);
}

void concurrency_remove_cancellation_handler(void *record) { swift_task_removeCancellationHandler(record); }
