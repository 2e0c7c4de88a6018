using Kcore.Contracts;
using Kcore.Daemon.Catalog.Validation;

namespace Kcore.Daemon.Tests.Catalog.Validation;

/// <summary>Errors suggest corrected requests as commands that a user can paste into a shell.</summary>
public sealed class KctlCommandTests
{
    [Fact]
    public void A_network_is_written_with_everything_that_was_given()
    {
        var request = new CreateNetworkRequest
        {
            Name = "prod",
            Type = "vxlan",
            GatewayIp = " 10.1.1.1/24 ",
            Exclude = ["10.1.1.5", "10.1.1.7-10.1.1.9"],
            NoOutboundNat = true,
            EmergencyReserve = 4,
            Isolated = true,
            TargetNode = "node b",
        };

        Assert.Equal(
            "kctl create network prod --type vxlan --gateway-ip 10.1.1.1/24 --no-outbound-nat --target-node 'node b' --exclude 10.1.1.5 --exclude 10.1.1.7-10.1.1.9 --emergency-reserve 4 --isolated",
            KctlCommand.Of(request)?.Command);
        Assert.Null(KctlCommand.Of(request with { AllowedTcpPorts = [80] }));
    }

    [Fact]
    public void A_VM_is_written_with_everything_that_was_given()
    {
        var request = new CreateVmRequest
        {
            Name = "web",
            Cpu = 2,
            MemoryBytes = 3L << 29,
            StorageSizeBytes = 40L << 30,
            Nics = [new VmNicRequest { Network = "prod", Ip = "10.1.1.7" }],
            Disks = [new VmDiskRequest { Image = "/my images/it's.raw" }],
            DesiredState = "stopped",
        };

        Assert.Equal(
            "kctl create vm web --network prod --ip 10.1.1.7 --image '/my images/it'\\''s.raw' "
                + "--cpus 2 --memory 1536M --disk 40G --stopped",
            KctlCommand.Of(request)?.Command);

        // kctl reads user data from a file, and has one --ip for each network in their order.
        Assert.Null(KctlCommand.Of(request with { UserData = "#cloud-config" }));
        Assert.Null(KctlCommand.Of(request with { Nics = [new VmNicRequest { Network = "a" }, new VmNicRequest { Network = "b", Ip = "10.1.1.7" }] }));
    }
}
