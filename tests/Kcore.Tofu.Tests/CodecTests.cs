using Kcore.Contracts;
using Kcore.Tofu.Codecs;
using Kcore.Tofu.Plugin;
using Kcore.Tofu.Resources.Vms;
using Kcore.Tofu.Schemas;

namespace Kcore.Tofu.Tests;

public sealed class CodecTests
{
    private const int Seeds = 200;

    private static readonly Block Small = new(new Field("n", new Shape.Number(), ""));

    [Fact]
    public void Every_value_is_read_as_it_was_written() => Assert.All(Enumerable.Range(1, Seeds), seed =>
    {
        foreach (Block schema in ResourceTypes.Schemas.Values)
        {
            Value planned = new RandomValues(seed, hasUnknowns: true).Object(schema), state = new RandomValues(seed, hasUnknowns: false).Object(schema);
            Assert.Equal(planned, PackedValues.Read(schema, PackedValues.Write(planned)));
            Assert.Equal(state, JsonValues.ReadState(schema, JsonValues.WriteState(schema, state)));
        }
    });

    [Fact]
    public void Every_truncated_value_is_refused()
    {
        byte[] bytes = PackedValues.Write(Examples.Created.State);
        Assert.All(
            Enumerable.Range(0, bytes.Length), length => Assert.Throws<FormatException>(() => PackedValues.Read(VmSchema.Vm, bytes.AsMemory(0, length))));
    }

    [Theory]
    [InlineData("81a16e 02", "2")]
    [InlineData("81a16e cb4000000000000000", "2")]
    [InlineData("81a16e a22d32", "-2")]
    [InlineData("81a16e c0", "null")]
    [InlineData("81a16e d40000", "unknown")]
    [InlineData("81a16e c7030c8101c2", "unknown")]
    public void All_forms_of_a_number_and_of_an_unknown_value_are_read(string hex, string expected) => Assert.Equal(expected, Read(hex)["n"].ToString());

    [Theory]
    [InlineData("81a16e cb3ff8000000000000", "n must be a whole number")]
    [InlineData("81a16e a3312e35", "n must be a whole number")]
    [InlineData("81a16e cfffffffffffffffff", "does not match")]
    [InlineData("81a16e c3", "does not match")]
    [InlineData("81a178 01", "has no attribute x")]
    [InlineData("81c0 01", "a key is null")]
    [InlineData("80", "lacks attributes")]
    [InlineData("dfffffffff", "does not match")]
    [InlineData("c0 c0", "bytes follow")]
    public void A_value_that_does_not_match_its_schema_is_refused(string hex, string reason) =>
        Assert.Contains(reason, Assert.Throws<FormatException>(() => Read(hex)).Message, StringComparison.Ordinal);

    [Fact]
    public void An_unknown_value_is_written_without_refinements() => Assert.Equal("D40000", Convert.ToHexString(PackedValues.Write(Value.Unknown)));

    [Fact]
    public void The_state_of_another_version_loses_and_gains_attributes() =>
        Assert.Equal("{n = null}", Examples.Parse(Small, "{'former': [1]}").ToString());

    [Theory]
    [InlineData(4L << 30, "4G")]
    [InlineData(1536L << 20, "1536M")]
    [InlineData(1L << 50, "1024T")]
    [InlineData(1_000_001, "1000001")]
    public void A_size_of_the_API_gets_a_unit_and_stays_exact(long bytes, string text)
    {
        Value disk = JsonValues.FromContract(VmSchema.Disk, new VmDiskRequest { SizeBytes = bytes }, ApiJson.Default.VmDiskRequest);

        Assert.Equal(text, disk["size_bytes"].AsText);
        Assert.Equal(bytes, JsonValues.ToContract(VmSchema.Disk, disk, ApiJson.Default.VmDiskRequest).SizeBytes);
    }

    [Fact]
    public void A_number_that_is_too_large_for_the_API_is_named() => Assert.Equal(
        "the value of cpu is out of range",
        Assert.Throws<FormatException>(() => VmRequests.ForCreation(Examples.Config.With("cpu", long.MaxValue))).Message);

    private static Value Read(string hex) => PackedValues.Read(Small, Convert.FromHexString(hex.Replace(" ", "", StringComparison.Ordinal)));
}
