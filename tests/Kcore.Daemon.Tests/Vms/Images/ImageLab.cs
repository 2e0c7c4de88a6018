using System.Security.Cryptography;
using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Events;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Vms.Images;
using Kcore.Daemon.Vms.Records;
using Kcore.TestKit.Processes;
using Microsoft.Extensions.Logging.Abstractions;

namespace Kcore.Daemon.Tests.Vms.Images;

/// <summary>An image store with a directory, a catalogue and a server of its own.</summary>
internal sealed class ImageLab : IAsyncDisposable
{
    public static readonly PathCaller Self = new(SystemUser.OfThisProcess, SystemUser.OfThisProcess);

    // This is not a temporary directory of .NET, because other users must be able to enter it.
    private readonly string _directory = Path.Combine(Path.GetTempPath(), "kcore-images-" + Guid.NewGuid().ToString("n"));
    private readonly StateDatabase _database;

    private ImageLab(ImageServer server)
    {
        Server = server;
        Directory.CreateDirectory(_directory);
        Directory.CreateDirectory(Additions);
        _database = StateDatabase.Open(Path.Combine(_directory, "state.db"));
        Store = NewStore();
    }

    public ImageServer Server { get; }

    public ImageStore Store { get; private set; }

    /// <summary>The other nodes, from the next <see cref="Restart"/> on.</summary>
    public IImagePeers? Peers { get; set; }

    /// <summary>Applies from the next <see cref="Restart"/> on.</summary>
    public string Node { get; set; } = "node-a";

    /// <summary>Applies from the next <see cref="Restart"/> on.</summary>
    public TimeProvider Time { get; set; } = TimeProvider.System;

    public string Cache => Path.Combine(_directory, "vm", "images");

    private string Additions => Path.Combine(_directory, "images.d");

    public static async Task<ImageLab> MakeAsync() => new(await ImageServer.StartAsync());

    public string At(string name) => Path.Combine(_directory, name);

    /// <summary>Opens the store again, like a restart of the daemon.</summary>
    public void Restart()
    {
        Store.Dispose();
        Store = NewStore();
    }

    /// <summary>Serves an image with its checksum file and gives it an alias.</summary>
    public (ServedFile Image, ServedFile Checksums) Publish(string alias, byte[] image, string? digest = null)
    {
        var served = new ServedFile(image);
        var checksums = new ServedFile(Checksums(alias, digest ?? Sha256(image)));
        Server.Files[$"/{alias}.img"] = served;
        Server.Files[$"/{alias}.sums"] = checksums;
        File.WriteAllText(
            Path.Combine(Additions, alias + ".yaml"),
            $"images:\n  {alias}:\n    url: {Server.Url($"/{alias}.img")}\n    checksums: {Server.Url($"/{alias}.sums")}\n");
        return (served, checksums);
    }

    public static byte[] Checksums(string alias, string digest) => Encoding.UTF8.GetBytes($"{new string('0', 64)}  other.img\r\n{digest} *{alias}.img\r\n");

    public static string Sha256(byte[] content) => Convert.ToHexStringLower(SHA256.HashData(content));

    /// <summary>A raw disk with data at its beginning, a hole, and data at its end.</summary>
    public static byte[] Disk(int bytes, int seed = 1)
    {
        byte[] disk = new byte[bytes];
        var random = new Random(seed);
        random.NextBytes(disk.AsSpan(0, bytes / 2));
        random.NextBytes(disk.AsSpan(bytes - 1000));
        return disk;
    }

    /// <summary>Makes a qcow2 file with qemu-img and returns its path.</summary>
    public async Task<string> Qcow2Async(string name, params string[] options)
    {
        string path = At(name);
        await Command.OutputAsync("qemu-img", ["create", "-q", "-f", "qcow2", .. options, path, "8M"]);
        return path;
    }

    public Task<CachedImage> EnsureAsync(string image, string? sha256 = null, PathCaller? caller = null, CancellationToken token = default) =>
        Store.EnsureAsync(new ImageRequest(image, sha256, null, caller), null, token);

    /// <summary>Files of the cache, without its lock.</summary>
    public string[] Files() => Directory.Exists(Cache) ? [.. Directory.EnumerateFiles(Cache).Select(f => Path.GetFileName(f)!).Where(f => f != ".lock").Order(StringComparer.Ordinal)] : [];

    public async ValueTask DisposeAsync()
    {
        Store.Dispose();
        _database.Dispose();
        await Server.DisposeAsync();
        Directory.Delete(_directory, recursive: true);
    }

    private ImageStore NewStore() => new(
        Cache,
        new ImageCatalogue(At("missing.yaml"), Additions),
        Node,
        new EventLog(_database, TimeProvider.System, "node-a", NullLogger.Instance),
        Time,
        NullLogger.Instance,
        Server.Trusting(),
        Peers);
}

internal static class Refusals
{
    public static async Task<Problem> RefusedAsync(Task task) => (await Assert.ThrowsAsync<Daemon.Catalog.RefusedException>(() => task)).Problem;
}
