// Tests wait for protocol timers half of their time, so more of them run in parallel than a small machine has processors.
[assembly: CollectionBehavior(MaxParallelThreads = 5)]
[assembly: TestCollectionOrderer("Kcore.SystemTests.Lab.LongestFirst", "Kcore.SystemTests")]
[assembly: TestFramework("Kcore.SystemTests.Lab.FailureCounter", "Kcore.SystemTests")]
