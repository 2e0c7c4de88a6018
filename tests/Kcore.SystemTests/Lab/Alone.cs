namespace Kcore.SystemTests.Lab;

/// <summary>Tests that let something fail at a precise moment, on their own LANs. No other test runs at the same time.</summary>
[CollectionDefinition(Name, DisableParallelization = true)]
public sealed class Alone
{
    public const string Name = "alone";
}
