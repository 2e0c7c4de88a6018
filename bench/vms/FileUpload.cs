using System.Diagnostics;
using System.Globalization;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.Bench.Vms;

/// <summary>Sends a raw disk without holes through HTTPS, and prints the peak memory of the daemon and the web process before and after it.</summary>
internal static class FileUpload
{
    private const string Port = "8443";

    public static async Task RunAsync(int gibibytes)
    {
        await using NodeLan lan = await NodeLan.CreateAsync(1);
        LanNode node = lan.Nodes[0];
        node.Start();
        await NodeLan.OneClusterAsync(lan.Nodes, TimeSpan.FromMinutes(2));
        (await node.KctlAsync("set", "cluster", "--https", Port)).OrThrow();
        KctlResult created = (await node.KctlAsync("create", "token", "bench", "--role", "admin", "-o", "json")).OrThrow();
        string token = created.Read(ApiJson.Default.AccountReceipt).Token!;
        Task<string> CurlAsync(string path, params string[] options) => Command.OutputAsync(
            "ip",
            [
                "netns", "exec", node.Namespace, "curl", "-fsSk", "--noproxy", "*", "--retry", "5", "--retry-connrefused",
                "-H", $"Authorization: Bearer {token}", .. options, $"https://{node.Address}:{Port}{path}",
            ]);

        await CurlAsync(Routes.FileUploads);
        int web = (await Command.OutputAsync("ip", ["netns", "pids", node.Namespace])).Split('\n', StringSplitOptions.RemoveEmptyEntries)
            .Select(pid => int.Parse(pid, CultureInfo.InvariantCulture))
            .First(pid => File.ReadAllText($"/proc/{pid}/cmdline").Split('\0') is [_, "web", ..]);
        Console.WriteLine($"{"MiB sent",9} {"seconds",8} {"kcored",7} {"web",7} (peak MiB)");
        Console.WriteLine($"{0,9} {0,8} {Peak(node.Pid),7:0.0} {Peak(web),7:0.0}");

        byte[] part = new byte[FileUploadInfo.PartBytesMax];
        new Random(1).NextBytes(part);
        string file = Path.Combine(lan.Directory, "part"), head = Convert.ToBase64String(part, 0, CreateFileUploadRequest.HeadBytes);
        await File.WriteAllBytesAsync(file, part);
        var client = new KcoreClient(new SocketEndpoint(node.Socket), CancellationToken.None);
        long size = (long)gibibytes << 30, begun = Stopwatch.GetTimestamp();
        string id = client.CreateFileUpload(new() { Name = "bench.raw", SizeBytes = size, Identity = "1", Head = head }).Value.Id;
        for (long offset = 0; offset < size; offset += part.Length)
        {
            await CurlAsync($"{Routes.FileUploads}/{id}?offset={offset}", "-T", file);
        }

        client.CompleteFileUpload(id);
        Console.WriteLine($"{size >> 20,9} {Stopwatch.GetElapsedTime(begun).TotalSeconds,8:0} {Peak(node.Pid),7:0.0} {Peak(web),7:0.0}");
    }

    private static double Peak(int pid) =>
        Import.Mebibytes(File.ReadAllLines($"/proc/{pid}/status").First(line => line.StartsWith("VmHWM", StringComparison.Ordinal)));
}
