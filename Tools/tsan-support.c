// Linked into the thread sanitizer's build with --wrap, to make up for two gaps in Swift 6.3.
#include <stdint.h>

#define SWIFT __attribute__((swiftcall))
#define SELF __attribute__((swift_context)) void *mutex
#define LOCK "$s15Synchronization12_MutexHandleV9_lockSlowyys6UInt32VF"
#define UNLOCK "$s15Synchronization12_MutexHandleV11_unlockSlowyyF"

void __tsan_acquire(void *address);
void __tsan_release(void *address);
void __real___tsan_external_write(void *address, void *caller, void *tag);
SWIFT void real_lock(uint32_t thread, SELF) __asm__("__real_" LOCK);
SWIFT void real_unlock(SELF) __asm__("__real_" UNLOCK);
SWIFT void lock(uint32_t thread, SELF) __asm__("__wrap_" LOCK);
SWIFT void unlock(SELF) __asm__("__wrap_" UNLOCK);

// A contended Mutex changes hands in the standard library and the kernel, which the sanitizer cannot see.
SWIFT void lock(uint32_t thread, SELF) {
    real_lock(thread, mutex);
    __tsan_acquire(mutex);
}

SWIFT void unlock(SELF) {
    __tsan_release(mutex);
    real_unlock(mutex);
}

// An empty struct that is passed inout has no address, but the compiler reports a write to it.
void __wrap___tsan_external_write(void *address, void *caller, void *tag) {
    uintptr_t region = (uintptr_t)address >> 40;
    // No global variable is passed inout, so an address in the executable is left over in a register.
    extern char __executable_start, _end;
    if ((char *)address >= &__executable_start && (char *)address < &_end) return;
    // The heap, stacks and mappings, as laid out on x86-64.
    if (region == 0x55 || region == 0x56 || region == 0x72 || region == 0x7e || region == 0x7f) {
        __real___tsan_external_write(address, caller, tag);
    }
}
