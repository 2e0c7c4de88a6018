using Kcore.SystemTests.Systemd;
using Kcore.SystemTests.Vms;
using Kcore.TestKit;

namespace Kcore.SystemTests.Containers;

/// <summary>The tiny guest on a booted host that has QEMU. Its web server answers with its name.</summary>
internal static class VmOnHost
{
    public const string Name = "vm-1";

    private static readonly TimeSpan Timeout = TimeSpan.FromMinutes(3);

    public static async Task CreateAsync(SystemdHost host, string network)
    {
        File.Copy(await RequiresVms.TinyAsync(), host.PathOf("/root/tiny.raw"));
        (await host.TryAsync(["kctl", "create", "vm", Name, "--network", network, "--image", "/root/tiny.raw", "--cpus", "1", "--memory", "192", "--disk", "1"], Timeout)).OrThrow();
    }

    /// <summary>Types into the console of the VM until it has fetched a page that has one line.</summary>
    public static Task FetchesAsync(SystemdHost host, string url, string line) => Until.SeenAsync(Timeout, $"{Name} fetches {url}", async () =>
        await host.TryAsync("sh", "-c", $"(echo 'echo got=$(wget -q -O - {url})'; sleep 2) | kctl console vm {Name}") is var said
            && said.Stdout.Contains($"got={line}", StringComparison.Ordinal) ? null : said.ToString());
}
