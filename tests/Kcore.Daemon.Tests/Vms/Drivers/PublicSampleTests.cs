using System.Net.NetworkInformation;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Vms.Drivers;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Requests;
using Kcore.TestKit.Imports;
using Kcore.Transfers.Imports;

namespace Kcore.Daemon.Tests.Vms.Drivers;

/// <summary>
/// Takes the test files of other projects through the import, up to the command line of QEMU. docs/internals/import.md says how to get them.
/// </summary>
[Trait("Category", "long")]
public sealed class PublicSampleTests(ITestOutputHelper output)
{
    /// <summary>A disk for the samples that have only NICs.</summary>
    private const string AddedDisk = "virtio15: a:b,serial=added\n";

    private static readonly string? Folder = Environment.GetEnvironmentVariable("KCORE_IMPORT_SAMPLES");

    [Theory]
    [InlineData("*.conf")]
    [InlineData("virt-install-*.xml")]
    [InlineData("*.ovf")]
    public void Each_description_is_taken_or_refused_with_a_cause(string pattern)
    {
        string[] outcomes = [.. Files(pattern).Select(path => OutcomeOf(LastDomain(File.ReadAllText(path))))];

        foreach ((string outcome, int count) in outcomes.CountBy(o => o, StringComparer.Ordinal).OrderByDescending(o => o.Value))
        {
            output.WriteLine($"{count} of {outcomes.Length}: {outcome}");
        }

        Assert.Contains("taken", outcomes);
    }

    [Fact]
    public void Disks_and_NICs_have_the_controllers_and_addresses_of_the_recorded_command_lines_of_Proxmox()
    {
        static bool Has(string path, string text) => File.ReadAllText(path).Contains(text, StringComparison.Ordinal);

        // Proxmox starts a template only for backups, with other hardware. The machine type "virt" is for ARM.
        // The firmware of Proxmox boots from more controllers than that of Debian.
        string[] recordings =
        [
            .. from path in Files("*.conf.cmd")
               let config = Path.ChangeExtension(path, null)
               where !Has(config, "template: 1") && !Has(path, "type=virt")
               where DiskControllers.Choose(ForeignVm.Read(AddedDisk + File.ReadAllText(config))).TrueForAll(disk => disk.Replaces is null)
               select path,
        ];
        int devices = 0;
        Assert.All(recordings, path =>
        {
            string config = File.ReadAllText(Path.ChangeExtension(path, null));
            string[] recorded = PlacesOf(Recorded(path));
            Assert.Equal(string.Join('\n', recorded), string.Join('\n', PlacesOf(DevicesFor(AddedDisk + config))));
            devices += recorded.Length;
        });
        output.WriteLine($"{devices} disks and NICs in {recordings.Length} command lines agree");
        Assert.NotEqual(0, devices);
    }

    [Fact]
    public void The_real_truncated_backup_is_read_to_its_end_and_refused()
    {
        using FileStream file = File.OpenRead(Assert.Single(Files("test.vma.gz")));
        using ImportInput input = new ImportInput(file).Unpacked();
        var archive = new VmaReader(input);

        string refusal = Assert.Throws<ProblemException>(() => archive.Pieces().Count()).Message;

        output.WriteLine(refusal);
        Assert.Equal(new VmaDevice("drive-scsi0", 10 * ByteSize.GiB), Assert.Single(archive.Devices));
        Assert.StartsWith("the backup is incomplete", refusal, StringComparison.Ordinal);
        Assert.Equal(0, input.Fill(new byte[1]));
    }

    [Theory]
    [InlineData("<Machine/>", "bus=pcie.0,addr=03")]
    [InlineData("<OperatingSystemSection osType='winXPProGuest'/>", "bus=pci.0,addr=12")]
    public void The_node_accepts_the_places_in_an_appliance(string section, string place)
    {
        string text = Descriptions.Ovf.Replace("VirtualSCSI", "lsilogic", StringComparison.Ordinal)
            .Replace("</VirtualSystem>", $"{section}</VirtualSystem>", StringComparison.Ordinal);

        Assert.Contains(place, Assert.Single(DevicesFor(text), d => d.StartsWith("vmxnet3", StringComparison.Ordinal)), StringComparison.Ordinal);
    }

    private static string[] Files(string pattern)
    {
        Assert.SkipWhen(Folder is null, "needs the samples of other projects in KCORE_IMPORT_SAMPLES");
        return Directory.GetFiles(Folder, pattern, SearchOption.AllDirectories);
    }

    /// <summary>virt-install prints one domain for the installation, and then the lasting one. Some are for the mock driver of libvirt.</summary>
    private static string LastDomain(string text) => text[Math.Max(0, text.LastIndexOf("\n<domain ", StringComparison.Ordinal))..]
        .Replace("<domain type=\"test\"", "<domain type=\"kvm\"", StringComparison.Ordinal);

    private static string OutcomeOf(string text)
    {
        try
        {
            Assert.NotEmpty(DevicesFor(text));
            return "taken";
        }
        catch (Exception e) when (e is ProblemException or RefusedException)
        {
            return e.Message;
        }
    }

    /// <summary>The samples have no disks, so each gets the same size.</summary>
    private static IEnumerable<string> DevicesFor(string text)
    {
        var foreign = ForeignVm.Read(text);
        var choices = new ImportChoices { Name = "vm", Networks = ImportChoices.Pairs("--network", [.. foreign.Nics.Select(n => $"{n.Key}={n.Key}")]) };
        var request = VmRequest.Check(new ImportPlan(foreign, choices, [.. foreign.Disks.Select(_ => ByteSize.GiB)]).Request, caller: null);
        VmHardware hardware = request.Hardware!.Fixed;
        ImportedVmRules.Check(
            VmSample.Record with { Hardware = hardware, Nics = request.Nics, Disks = request.Disks, Spec = request.Spec });
        VmLaunch launch = Launches.Web with
        {
            Machine = null,
            Hardware = hardware,
            Os = request.Os,
            HasPorts = true,
            PluggedDisks = [.. request.Disks.Select(d => new PluggedDisk(VmDisk.NodePrefix + d.Name, d.Port, "/disk", d.Name, false, Hardware: hardware))],
            Nics =
            [
                .. request.Nics.Where(n => n.PciAddress is not null)
                    .Select(n => new VmLaunchNic("tap", n.Mac ?? new PhysicalAddress(new byte[6]), 1500) { Model = n.Model, PciAddress = n.PciAddress }),
            ],
        };
        return QemuCommand.For(launch, Launches.Full).After("-device");
    }

    /// <summary>Returns the devices of a recorded command line, with those in the file for q35 that it names.</summary>
    private static IEnumerable<string> Recorded(string path) => File.ReadLines(path).SelectMany(line => line.Trim(' ', '\\').Split(' ', 2) switch
    {
        ["-device", var device] => [device.Trim('\'')],
        ["-readconfig", var file] when file.Contains("q35", StringComparison.Ordinal) =>
            string.Join(',', File.ReadLines(Files(Path.GetFileName(file))[0]).Where(l => !l.StartsWith('#'))).Split("[device").Skip(1)
                .Select(section => "id=" + string.Concat(section.Where(c => c is not (' ' or '"' or ']')))),
        _ => Enumerable.Empty<string>(),
    });

    /// <summary>Returns for each disk and NIC the models and addresses of all devices from the root bus to it.</summary>
    private static string[] PlacesOf(IEnumerable<string> options)
    {
        ILookup<string, string>[] devices =
        [
            .. options.Select(option => option.Split(',').Select(p => p.Split('=', 2))
                .ToLookup(p => p.Length == 2 ? p[0] : "driver", p => p[^1], StringComparer.Ordinal)),
        ];
        static string Get(ILookup<string, string> device, string name) => device[name].FirstOrDefault("0");
        string Place(ILookup<string, string> device)
        {
            string bus = Get(device, "bus");
            string[] address = Get(device, "addr").Split('.');
            string above = devices.FirstOrDefault(d => Get(d, "id") == bus || Get(d, "id") == bus.Split('.')[0]) is { } parent
                ? Place(parent) + bus[Get(parent, "id").Length..]
                : bus;

            // "lsi" is another name of the same model. A disk of the host that was passed through becomes an ordinary disk.
            string driver = Get(device, "driver") switch { "lsi" => "lsi53c895a", "scsi-block" or "scsi-generic" => "scsi-hd", var other => other };
            return $"{above} / {driver} {Convert.ToInt32(address[0], 16):x2}.{address.ElementAtOrDefault(1) ?? "0"}";
        }

        return
        [
            .. devices.Where(d => d.Contains("netdev") || (d.Contains("drive") && Get(d, "driver") is not ("ide-cd" or "scsi-cd")))
                .Where(d => Get(d, "serial") != "added")
                .Select(d => $"{Place(d)} {Get(d, "scsi-id")}:{Get(d, "lun")}:{Get(d, "unit")} {Get(d, "mac").ToUpperInvariant()}")
                .Order(StringComparer.Ordinal),
        ];
    }
}
