// Many tests wait for the kernel, QEMU or a timer, so more of them run in parallel than a small machine has processors.
[assembly: Xunit.v3.Parallelization(MaxThreads = 4)]
