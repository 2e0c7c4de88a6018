using System.Collections.Immutable;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers;

namespace Kcore.Ctl.ClusterTests;

/// <summary>The order of the checks of <c>kctl cluster test</c>. A check is skipped if it depends on one that has failed.</summary>
/// <param name="servers">The nodes that get a VM.</param>
internal sealed class ClusterTest(TransferContext context, TestObjects objects, TestResults results, ImmutableArray<NodeSummary> servers)
{
    public const string DefaultImage = "debian-13";

    private const long MemoryBytes = 512 << 20;

    /// <summary>These are in the range for benchmarks (RFC 2544), so the test hides no machine of the user.</summary>
    private static readonly string[] Gateways = ["198.18.251.1", "198.18.252.1", "198.18.253.1", "198.18.254.1"];

    private readonly VmChecks _vms = new(context, objects);
    private ImageInfo? _image;

    /// <summary>An alias of the catalogue, the name of a cached image, or a path on <see cref="ImageNode"/>.</summary>
    public string Image { get; init; } = DefaultImage;

    /// <summary>The node that pulls the image. Null means the serving node.</summary>
    public string? ImageNode { get; init; }

    public bool AllowsEmulation { get; init; }

    /// <summary>High availability needs three nodes, which may include a witness.</summary>
    public bool HasQuorumForHa { get; init; }

    public void Run()
    {
        if (!results.Check("image", "", FindImage) || !results.Check("network", "", CreateNetwork))
        {
            return;
        }

        List<TestGuest> guests = Boot();
        var network = new NetworkChecks(context.Client, results);
        network.Run(guests);
        foreach (TestGuest guest in guests)
        {
            results.Check("flush", guest.Node, () => $"{VmChecks.Flush(guest)} without HA");
        }

        if (guests is [var first, var second, ..] && network.AreConnected(first, second))
        {
            MigrateAndReplicate(first, second);
        }
        else
        {
            string reason = servers.Length < 2 ? "needs two servers" : "needs two VMs that reach each other";
            results.Skip("migration", "", reason);
            results.Skip("replica", "", reason);
        }

        if (guests is [.., var last])
        {
            results.Check("backup", last.Node, () => _vms.BackUpAndRestore(last));
        }
    }

    private void MigrateAndReplicate(TestGuest first, TestGuest second)
    {
        (string origin, string target) = (first.Node, second.Node);
        results.Check("migration", $"{origin}, {target}", () => _vms.Migrate(first, second));
        string other = first.Node == origin ? target : origin;
        if (HasQuorumForHa)
        {
            results.Check("replica", $"{first.Node}, {other}", () => _vms.Replicate(first, other));
        }
        else
        {
            results.Skip("replica", "", "needs three nodes, of which one may be a witness");
        }
    }

    /// <summary>A cached image is not pulled again, because that could replace the version that the user has chosen.</summary>
    private string FindImage()
    {
        string name = Path.GetFileName(Image);
        _image = context.Client.ListImages(all: true).Value.FirstOrDefault(image => image.Name == name && image.State == "Ready");
        if (_image is not null)
        {
            return $"{_image.Name} is in the cache of {_image.Node}, so it was not pulled again";
        }

        try
        {
            var request = new PullImageRequest { Image = Image, TargetNode = ImageNode };
            _image = context.Client.PullImage(request, step => context.Report.Relay("image", step)).Value;
            return $"pulled {_image.Name}, which stays in the cache";
        }
        catch (ProblemException failure) when (failure.Kind == FailureKind.Request && Image == DefaultImage)
        {
            string hint = "without internet, copy a cloud image to this host, and name it with --image";
            throw failure.With(failure.Problem with { Details = [.. failure.Problem.Details.OrEmpty(), hint] });
        }
    }

    private string CreateNetwork()
    {
        HashSet<string> taken = [.. context.Client.ListNetworks(all: true).Value.Select(network => network.GatewayIp)];
        string gateway = Gateways.FirstOrDefault(address => !taken.Contains(address), Gateways[0]);
        var request = new CreateNetworkRequest { Name = objects.Name, Type = "vxlan", GatewayIp = gateway, NoOutboundNat = true };
        context.Client.CreateNetwork(request);
        return $"created an overlay with the gateway {gateway}";
    }

    /// <summary>Creates all VMs before it waits for the first, so that they boot at the same time.</summary>
    /// <returns>The VMs that run.</returns>
    private List<TestGuest> Boot()
    {
        TestGuest[] all = [.. servers.Select((node, index) => new TestGuest(context, objects.Vm(index + 1), node.Name))];
        TestGuest[] created = [.. all.Where(guest => results.Check("vm", guest.Node, () => Create(guest)))];
        List<TestGuest> running = [];
        foreach (TestGuest guest in created)
        {
            if (results.Check("boot", guest.Node, () => WaitForBoot(guest)))
            {
                running.Add(guest);
                results.Check("kvm", guest.Node, () => Acceleration(guest));
            }
        }

        return running;
    }

    private string Create(TestGuest guest)
    {
        var request = new CreateVmRequest
        {
            Name = guest.Name,
            Description = "Temporary VM of kctl cluster test",
            Labels = objects.Labels,
            TargetNode = guest.Node,
            Cpu = 1,
            MemoryBytes = MemoryBytes,
            StorageSizeBytes = Math.Max(_image?.SizeBytes ?? 0, 256 << 20),
            Disks = [new() { Image = _image?.Name }, new() { Name = "data", SizeBytes = GuestScripts.DataDiskBytes }],
            Nics = [new VmNicRequest { Network = objects.Name }],
            UserData = GuestShell.UserData,
            Restart = "never",
        };
        context.Client.CreateVm(request, onProgress: step => context.Report.Relay($"VM on {guest.Node}", step));
        return "created";
    }

    private static string WaitForBoot(TestGuest guest)
    {
        guest.WaitForShell();
        return "the guest answers";
    }

    private string Acceleration(TestGuest guest)
    {
        string hypervisor = guest.Detail().Hypervisor;
        return AllowsEmulation || !hypervisor.Contains("no KVM", StringComparison.Ordinal)
            ? hypervisor
            : throw TestResults.Failure(
                "VMs run without KVM, 10 to 30 times slower. Enable virtualization in the firmware of the host, "
                    + "or accept this with --allow-emulation",
                Remedy.ShowNode(guest.Node));
    }
}
