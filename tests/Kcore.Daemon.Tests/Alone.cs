namespace Kcore.Daemon.Tests;

/// <summary>Tests that change the whole process, for example its environment. No other test runs at the same time.</summary>
[CollectionDefinition(nameof(Alone), DisableParallelization = true)]
public sealed class Alone;
