using System.Globalization;
using System.Security.Cryptography;
using System.Text.Json;
using System.Text.Json.Nodes;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;
using Kcore.TestKit.Vms;

namespace Kcore.Bench.Vms;

/// <summary>
/// Starts the hypervisor of a VM again manually, on the manual tunnel, with the same program, the same arguments and a
/// copy of the disk. The guest gets the same address there, because it reads the same seed.
/// </summary>
internal sealed class HandMadeVm : IAsyncDisposable
{
    private const string Disk = "disk0";
    private const string Key = "key";
    private const string DiskPort = "10810";
    private const string MemoryPort = "10811";

    private readonly VmLab _lab;
    private readonly string _directory;
    private readonly string _program;
    private readonly string _device;

    /// <summary>Returns the arguments for a directory with the files and the sockets of the VM.</summary>
    private readonly Func<string, IEnumerable<string>> _arguments;

    private BackgroundProcess _hypervisor;

    /// <summary>The host of the tunnel that runs the VM.</summary>
    private int _side;

    private HandMadeVm(VmLab lab, string directory, string program, string device, Func<string, IEnumerable<string>> arguments)
    {
        (_lab, _directory, _program, _device, _arguments) = (lab, directory, program, device, arguments);
        _hypervisor = Start(0);
    }

    /// <param name="model">A VM of the node whose disk nothing writes to any more.</param>
    public static async Task<HandMadeVm> StartAsync(VmLab lab, TestVm model, string name)
    {
        string files = Path.Combine(lab.Node.VmDirectory, "vms", model.Name), sockets = Path.Combine(lab.Node.VmSocketDirectory, model.Name);
        JsonNode start = JsonNode.Parse(await File.ReadAllBytesAsync(Path.Combine(files, "start.json")))!;
        string device = (string)start["Devices"]![0]!;
        string[] arguments = start["Arguments"].Deserialize<string[]>()!;

        string directory = Directory.CreateDirectory(Path.Combine(lab.Directory, name)).FullName;
        (await Command.RunAsync("cp", ["--recursive", "--sparse=always", files, Path.Combine(directory, "0")], limit: TimeSpan.FromMinutes(30))).OrThrow();
        for (int side = 0; side < 2; side++)
        {
            await VmLab.Run(lab.Tunnel.Hosts[side], $"tuntap add dev {device} mode tap vnet_hdr");
            await VmLab.Run(lab.Tunnel.Hosts[side], $"link set {device} mtu {HandMadeTunnel.Mtu} master br0 up");
        }

        return new HandMadeVm(lab, directory, (string)start["Program"]!, device, copy =>
            arguments.Select(a => a.Replace(files, copy, StringComparison.Ordinal).Replace(sockets, copy, StringComparison.Ordinal)));
    }

    /// <summary>
    /// Moves the running VM with its disk to the other host of the tunnel. Returns when the guest runs there. The bridges learn its new place from the
    /// packets that it sends.
    /// </summary>
    public async Task MoveAsync(bool usesTls)
    {
        int to = 1 - _side;
        string old = DirectoryOf(_side), target = Directory.CreateDirectory(DirectoryOf(to)).FullName;
        foreach (string file in Directory.EnumerateFiles(old).Where(f => Path.GetExtension(f) is ".iso" or ".fd"))
        {
            File.Copy(file, Path.Combine(target, Path.GetFileName(file)));
        }

        await using (FileStream disk = File.Create(Path.Combine(target, "disk0.raw")))
        {
            disk.SetLength(new FileInfo(Path.Combine(old, "disk0.raw")).Length);
        }

        BackgroundProcess arriving = Start(to, "-incoming", "defer", "-S");
        using (QmpConnection a = await QmpConnection.OpenAsync(Path.Combine(old, "control")))
        using (QmpConnection b = await QmpConnection.OpenAsync(Path.Combine(target, "control")))
        {
            // A mirror of the disk receives each write of the guest from now on.
            string host = _lab.Tunnel.AddressOf(to);
            await (usesTls ? ShareKeyAsync(a, b) : Task.CompletedTask);
            await b.RunAsync("nbd-server-start", Secured(new() { ["addr"] = new JsonObject { ["type"] = "inet", ["data"] = Inet(host, DiskPort) } }));
            await b.RunAsync("block-export-add", new() { ["type"] = "nbd", ["id"] = Disk, ["node-name"] = Disk, ["name"] = Disk, ["writable"] = true });
            JsonObject server = Inet(host, DiskPort);
            server["type"] = "inet";
            await a.RunAsync(
                "blockdev-add", Secured(new() { ["driver"] = "nbd", ["node-name"] = "copy", ["server"] = server, ["export"] = Disk, ["discard"] = "unmap" }));
            await a.RunAsync("blockdev-mirror", new()
            {
                ["job-id"] = "copy",
                ["device"] = Disk,
                ["target"] = "copy",
                ["sync"] = "full",
                ["copy-mode"] = "write-blocking",
            });
            await a.SeesAsync("BLOCK_JOB_READY");

            foreach (QmpConnection each in (QmpConnection[])[a, b])
            {
                await each.RunAsync("migrate-set-capabilities", new() { ["capabilities"] = new JsonArray(Enabled("events"), Enabled("pause-before-switchover")) });
                await each.RunAsync("migrate-set-parameters", Secured([]));
            }

            string uri = $"tcp:{host}:{MemoryPort}";
            await b.RunAsync("migrate-incoming", new() { ["uri"] = uri });

            // As Kcore does for QEMU 7 without KVM, which would miss writes after a second pass over the memory.
            await a.RunAsync("migrate-set-parameters", new() { ["downtime-limit"] = 0 });
            await a.RunAsync("migrate", new() { ["uri"] = uri });
            await a.SeesAsync("MIGRATION", "pre-switchover");

            // The guest stands still. When the mirror has ended, both disks are equal.
            await a.RunAsync("block-job-cancel", new() { ["device"] = "copy" });
            await a.SeesAsync("BLOCK_JOB_COMPLETED");
            await a.RunAsync("migrate-continue", new() { ["state"] = "pre-switchover" });
            await a.SeesAsync("MIGRATION", "completed");
            await b.SeesAsync("MIGRATION", "completed");

            // End the export first. Guests that continued before sometimes crashed when a request to their disk completed.
            await b.RunAsync("nbd-server-stop");
            await b.RunAsync("cont");
        }

        await _hypervisor.DisposeAsync();
        Directory.Delete(old, recursive: true);
        (_hypervisor, _side) = (arriving, to);

        JsonObject Secured(JsonObject arguments)
        {
            if (usesTls)
            {
                arguments["tls-creds"] = Key;
            }

            return arguments;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _hypervisor.DisposeAsync();
        foreach (string host in _lab.Tunnel.Hosts)
        {
            await VmLab.Run(host, $"link del {_device}");
        }
    }

    private static JsonObject Inet(string host, string port) => new() { ["host"] = host, ["port"] = port };

    private static JsonObject Enabled(string capability) => new() { ["capability"] = capability, ["state"] = true };

    /// <summary>Gives both hypervisors a pre-shared key for TLS. Each can get one only once.</summary>
    private async Task ShareKeyAsync(QmpConnection client, QmpConnection server)
    {
        await File.WriteAllTextAsync(Path.Combine(_directory, "keys.psk"), $"qemu:{RandomNumberGenerator.GetHexString(64)}\n");
        await client.RunAsync("object-add", Credentials("client"));
        await server.RunAsync("object-add", Credentials("server"));

        JsonObject Credentials(string endpoint) => new() { ["qom-type"] = "tls-creds-psk", ["id"] = Key, ["dir"] = _directory, ["endpoint"] = endpoint };
    }

    private string DirectoryOf(int side) => Path.Combine(_directory, side.ToString(CultureInfo.InvariantCulture));

    private BackgroundProcess Start(int side, params string[] more) => BackgroundProcess.Start(
        "ip", ["netns", "exec", _lab.Tunnel.Hosts[side], _program, .. _arguments(DirectoryOf(side)), .. more], Path.Combine(_directory, "hypervisor.log"));
}
