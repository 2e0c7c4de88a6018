namespace Kcore.SystemTests.Drills.Generated;

// The tests of one class run one after the other, so each first mishap has a class.
public abstract class GeneratedDrills(ITestOutputHelper output)
{
    public static TheoryData<Shape, FirstMishap, SecondMishap> Few() => RowsOf(DrillTable.Few);

    public static TheoryData<Shape, FirstMishap, SecondMishap> After(FirstMishap first) =>
        RowsOf(DrillTable.Slow.Where(drill => drill.First == first));

    protected Task RunAsync(Shape shape, FirstMishap first, SecondMishap second) =>
        DrillDriver.RunAsync(new(shape, first, second), output);

    private static TheoryData<Shape, FirstMishap, SecondMishap> RowsOf(IEnumerable<DrillCase> drills)
    {
        TheoryData<Shape, FirstMishap, SecondMishap> rows = [];
        foreach (DrillCase drill in drills)
        {
            rows.Add(drill.Shape, drill.First, drill.Second);
        }

        return rows;
    }
}

public sealed class MainDrills(ITestOutputHelper output) : GeneratedDrills(output)
{
    [Trait(Drill.Procedure, "A host")]
    [Theory]
    [MemberData(nameof(Few))]
    public Task Each_VM_returns(Shape shape, FirstMishap first, SecondMishap second) => RunAsync(shape, first, second);
}

public sealed class HostDiesDrills(ITestOutputHelper output) : GeneratedDrills(output)
{
    [Trait("Category", "slow")]
    [Theory]
    [MemberData(nameof(After), FirstMishap.HostDies)]
    public Task Each_VM_returns(Shape shape, FirstMishap first, SecondMishap second) => RunAsync(shape, first, second);
}

public sealed class LearnerDiesDrills(ITestOutputHelper output) : GeneratedDrills(output)
{
    [Trait("Category", "slow")]
    [Theory]
    [MemberData(nameof(After), FirstMishap.LearnerDies)]
    public Task Each_VM_returns(Shape shape, FirstMishap first, SecondMishap second) => RunAsync(shape, first, second);
}

public sealed class CableLostDrills(ITestOutputHelper output) : GeneratedDrills(output)
{
    [Trait("Category", "slow")]
    [Theory]
    [MemberData(nameof(After), FirstMishap.CableLost)]
    public Task Each_VM_returns(Shape shape, FirstMishap first, SecondMishap second) => RunAsync(shape, first, second);
}

public sealed class PowerCutDrills(ITestOutputHelper output) : GeneratedDrills(output)
{
    [Trait("Category", "slow")]
    [Theory]
    [MemberData(nameof(After), FirstMishap.PowerCut)]
    public Task Each_VM_returns(Shape shape, FirstMishap first, SecondMishap second) => RunAsync(shape, first, second);
}

public sealed class TwoHostsDieDrills(ITestOutputHelper output) : GeneratedDrills(output)
{
    [Trait("Category", "slow")]
    [Trait(Drill.Procedure, "The quorum")]
    [Theory]
    [MemberData(nameof(After), FirstMishap.TwoHostsDie)]
    public Task Each_VM_returns(Shape shape, FirstMishap first, SecondMishap second) => RunAsync(shape, first, second);
}

public sealed class PairCutDrills(ITestOutputHelper output) : GeneratedDrills(output)
{
    [Trait("Category", "slow")]
    [Theory]
    [MemberData(nameof(After), FirstMishap.PairCut)]
    public Task Each_VM_returns(Shape shape, FirstMishap first, SecondMishap second) => RunAsync(shape, first, second);
}

public sealed class OneWayCutDrills(ITestOutputHelper output) : GeneratedDrills(output)
{
    [Trait("Category", "slow")]
    [Theory]
    [MemberData(nameof(After), FirstMishap.OneWayCut)]
    public Task Each_VM_returns(Shape shape, FirstMishap first, SecondMishap second) => RunAsync(shape, first, second);
}

public sealed class DriveHangsDrills(ITestOutputHelper output) : GeneratedDrills(output)
{
    [Trait("Category", "slow")]
    [Theory]
    [MemberData(nameof(After), FirstMishap.DriveHangs)]
    public Task Each_VM_returns(Shape shape, FirstMishap first, SecondMishap second) => RunAsync(shape, first, second);
}

public sealed class DisksLostDrills(ITestOutputHelper output) : GeneratedDrills(output)
{
    [Trait("Category", "slow")]
    [Trait(Drill.Procedure, "The disk below a VM")]
    [Theory]
    [MemberData(nameof(After), FirstMishap.DisksLost)]
    public Task Each_VM_returns(Shape shape, FirstMishap first, SecondMishap second) => RunAsync(shape, first, second);
}
