// Tests wait for protocol timers half of their time, so more of them run in parallel than a small machine has processors.
[assembly: Xunit.v3.Parallelization(MaxThreads = 5)]
[assembly: TestCollectionOrderer<Kcore.SystemTests.Lab.LongestFirst>]
[assembly: TestFramework(typeof(Kcore.SystemTests.Lab.FailureCounter))]

// Tests that share hosts run in the order of their source, so that every clone has the same order.
[assembly: TestClassOrderer<Xunit.v3.UnorderedTestClassOrderer>]
[assembly: TestMethodOrderer<Xunit.v3.UnorderedTestMethodOrderer>]
[assembly: TestCaseOrderer<Xunit.v3.UnorderedTestCaseOrderer>]
