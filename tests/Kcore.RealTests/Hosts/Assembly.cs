// Tests that share hosts run in the order of their source, so that every clone has the same order.
[assembly: TestClassOrderer<Xunit.v3.UnorderedTestClassOrderer>]
[assembly: TestMethodOrderer<Xunit.v3.UnorderedTestMethodOrderer>]
[assembly: TestCaseOrderer<Xunit.v3.UnorderedTestCaseOrderer>]
