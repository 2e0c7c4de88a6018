using Kcore.Contracts;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Operations.Health;

namespace Kcore.Daemon.Tests.Operations.Health;

public sealed class ChecksTests
{
    [Fact]
    public void Every_known_check_is_listed_also_without_findings() => Assert.Equal(
        "cluster members address names versions quorum log catalog networks drift firewall paths fights spoofing groups vms backups disk host",
        string.Join(' ', Checks.Of([]).Where(c => c is { Result: "ok", Findings.IsEmpty: true, Next: null }).Select(c => c.Name)));

    [Fact]
    public void A_finding_is_listed_by_the_check_that_it_names()
    {
        DoctorCheck[] found = Found(
            new Finding(new("memory", "any"), Severity.Warning, "the VMs may use more memory than the host has"),
            new Finding(new("vms", "any"), Severity.Warning, "a warning"),
            new Finding(new("vms", "any"), Severity.Failure, "VM web-01 is Failed", Remedy.ShowVm("web-01"))
            { TextInCheck = "web-01 is Failed" },
            new Finding(new("images", "any"), Severity.Warning, "a file of the catalogue is invalid"));

        Assert.Equal(["vms failed", "images warning", "memory warning"], found.Select(c => $"{c.Name} {c.Result}"));
        Assert.Equal<string>(["a warning", "web-01 is Failed"], found[0].Findings);
        Assert.Equal("kctl describe vm web-01", found[0].Next);
    }

    [Fact]
    public void Findings_without_a_command_get_that_of_the_check_and_its_hints()
    {
        var finding = new Finding(new("versions", "any"), Severity.Warning, "node-a runs version 0.1.0");

        DoctorCheck check = Assert.Single(Found(finding, finding));

        Assert.Equal<string>(["node-a runs version 0.1.0", "these nodes need the newer package"], check.Findings);
        Assert.Equal("kctl get nodes -o wide", check.Next);
        Assert.Equal("kctl get nodes -o wide", Checks.NextOf(finding)?.Command);
    }

    [Fact]
    public void A_mistake_of_a_guest_is_no_failure_of_the_node() =>
        Assert.Equal("warning", Assert.Single(Found(new Finding(new("spoofing", "any"), Severity.Failure, "NIC web-01 sends from another MAC"))).Result);

    private static DoctorCheck[] Found(params Finding[] findings) => [.. Checks.Of(findings).Where(c => c.Result != "ok")];
}
