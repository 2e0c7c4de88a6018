using System.Collections.Specialized;
using System.Globalization;
using System.Net.Sockets;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Web;
using Kcore.Contracts;
using Kcore.Transfers.Formats;
using static Kcore.Ctl.Tests.FakeDaemon;

namespace Kcore.Ctl.Tests;

/// <summary>A daemon whose VMs all have the same two disks. qemu-nbd serves these, and receives those of a restored VM.</summary>
internal sealed class DiskDaemon : IDisposable
{
    /// <summary>The network of the backups that a released version has written.</summary>
    private const string NetworkSpec = """{"name":"private","type":"vxlan","publish":["8443:off-1:443/tcp"]}""";

    public static readonly string[] Disks = [NbdClient.BootDisk, "data"];

    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("kcore-disks-");
    private readonly FakeDaemon _daemon;
    private readonly string _vm;
    private readonly List<string> _refused = [];

    public DiskDaemon(string vm)
    {
        _vm = vm;
        Instance = "i1";
        _daemon = new FakeDaemon(OverrideOrAnswer) { AfterAnswer = Serve, IsConcurrent = true };
    }

    public string Path => _daemon.Path;

    public string Cluster { get; set; } = "c1";

    /// <summary>The identity of each VM, by its name.</summary>
    public Dictionary<string, string> Vms { get; } = [];

    /// <summary>The identity of the first VM.</summary>
    public string Instance
    {
        get => Vms[_vm];
        set => Vms[_vm] = value;
    }

    /// <summary>If false, the list of VMs is empty, so that a restore can create them.</summary>
    public bool ListsVms { get; set; }

    /// <summary>The name of the data disk.</summary>
    public string DataDisk { get; set; } = Disks[1];

    /// <summary>Returns another answer to a request, or null.</summary>
    public Func<string, byte[]?>? Override { get; set; }

    public List<string> Requests => _daemon.Requests;

    /// <summary>The raw file of a disk of the VM.</summary>
    public string FileOf(string disk) => System.IO.Path.Combine(_directory.FullName, disk);

    /// <summary>The raw file of a disk that a restore has sent.</summary>
    public string RestoredOf(string disk) => FileOf(disk) + ".restored";

    public void Dispose()
    {
        _daemon.Dispose();
        _directory.Delete(recursive: true);
    }

    private byte[] OverrideOrAnswer(string request)
    {
        byte[]? other = Override?.Invoke(request);
        if (other is not null && IsDisk(request))
        {
            _refused.Add(request);
        }

        return other ?? Answer(request);
    }

    private byte[] Answer(string request) => request.Split('?')[0].Split(' ') switch
    {
        _ when IsDisk(request) => "HTTP/1.1 101 Switching Protocols\r\n\r\n"u8.ToArray(),
        ["GET", Routes.Status] => Reply(Samples.Status().Replace("\"c1\"", $"\"{Cluster}\"", StringComparison.Ordinal)),
        ["GET", Routes.Networks] => Reply(Samples.Networks.Replace("\"nodes\":", $"\"spec\":{NetworkSpec},\"nodes\":", StringComparison.Ordinal)),
        ["GET", Routes.Groups or Routes.Backups or Routes.Nodes or Routes.Nics] => Reply("[]"),
        ["GET", Routes.Vms] => Reply($"[{string.Join(',', Vms.Keys.Where(_ => ListsVms).Select(vm => Summary(vm).ToJsonString()))}]"),
        ["GET", var path] when path.Split('/') is [_, _, "vms", var vm] && Vms.ContainsKey(vm) => Reply(Detail(vm)),
        ["POST", Routes.Vms] => Reply(Samples.VmCreated),
        ["POST", Routes.Groups or Routes.Networks or Routes.Networks + "/private"] =>
            Reply(JsonSerializer.Serialize(new ChangeReceipt("updated", "Network", "private", "node-a"), ApiJson.Default.ChangeReceipt)),
        _ => Reply(""),
    };

    private JsonNode Summary(string vm)
    {
        JsonNode summary = JsonNode.Parse(Samples.Vm(vm))!;
        summary["instanceId"] = Vms[vm];
        return summary;
    }

    private string Detail(string vm)
    {
        JsonNode detail = JsonNode.Parse(Samples.VmDetail)!;
        detail["summary"]!["name"] = vm;
        detail["instanceId"] = Vms[vm];
        detail["spec"] = JsonNode.Parse($$"""{"name":"{{vm}}","disks":[{"image":"debian-12"},{"name":"{{DataDisk}}","sizeBytes":1048576}]}""");
        return detail.ToJsonString();
    }

    private static bool IsUpload(string request) => request.StartsWith($"GET {Routes.Disks}/", StringComparison.Ordinal);

    private static bool IsDisk(string request) => IsUpload(request) || request.Split('?')[0].EndsWith(Routes.Disk, StringComparison.Ordinal);

    private void Serve(string request, Socket client)
    {
        // The connection with the list of disks only holds the moment.
        NameValueCollection query = HttpUtility.ParseQueryString(request.Split('?')[^1]);
        if (!IsDisk(request) || _refused.Remove(request) || query["disks"] is not null)
        {
            return;
        }

        string disk = query["disk"] ?? NbdClient.BootDisk, place = FileOf($"{Guid.NewGuid():n}");
        (string file, string export) = IsUpload(request) ? (RestoredOf(disk), "disk") : (FileOf(disk), NbdClient.ExportOf(disk));
        if (IsUpload(request))
        {
            using FileStream empty = File.Create(file);
            empty.SetLength(long.Parse(query["bytes"]!, CultureInfo.InvariantCulture));
        }

        // Without locks, because the previous server of this file may still be ending.
        string options = $"driver=raw,file.filename={file},file.locking=off";
        Assert.Equal(0, ProgramCall.Start(new("qemu-nbd", ["--fork", $"--export-name={export}", $"--socket={place}", "--image-opts", options], Stream.Null)));
        using var server = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        server.Connect(new UnixDomainSocketEndPoint(place));
        byte[] piece = new byte[64 * 1024];
        while (true)
        {
            List<Socket> ready = [client, server];
            Socket.Select(ready, null, null, -1);
            int read = ready[0].Receive(piece);
            if (read == 0)
            {
                return;
            }

            (ready[0] == client ? server : client).Send(piece.AsSpan(0, read));
        }
    }
}
