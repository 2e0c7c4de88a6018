// Before a garbage collection, the native runtime sends SIGRTMIN to each running thread until it stops. Real-time signals are queued.
// On a busy host, a thread with raised priority sends them faster than another handles them, and the daemon freezes
// (https://github.com/dotnet/runtime/issues/121623). An ordinary signal is pending at most once (signal(7)).
#include <signal.h>

// The linker puts this in the place of SIGRTMIN (ld --wrap), which the runtime uses for nothing else.
int __wrap___libc_current_sigrtmin(void)
{
    return SIGURG;
}
