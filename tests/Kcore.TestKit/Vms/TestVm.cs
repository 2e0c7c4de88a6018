using System.Text.Json;
using Kcore.Contracts;
using Kcore.TestKit.Lan;
using Kcore.TestKit.Processes;

namespace Kcore.TestKit.Vms;

/// <summary>A virtual machine with the tiny guest.</summary>
/// <param name="Node">The node that runs it.</param>
/// <param name="Created">The answer of <c>kctl create vm</c>.</param>
public sealed record TestVm(LanNode Node, VmReceipt Created)
{
    /// <summary>Last line that the guest writes to its serial console during the boot.</summary>
    public const string ReadyLine = "guest: ready";

    /// <summary>The line that the guest writes before it obeys the power button.</summary>
    public const string ButtonLine = "guest: power button pressed";

    /// <summary>The smallest size for a tiny guest. UEFI firmware cannot load its kernel with 128 MiB.</summary>
    private static readonly (string Option, string Value)[] _size = [("--cpus", "1"), ("--memory", "192M"), ("--disk", "1G")];

    public string Name => Created.Vm.Name;

    public string Address => Created.Vm.Address ?? throw new InvalidOperationException($"{Name} has no address");

    /// <summary>Returns the arguments of <c>kctl create vm</c>, for a tiny guest unless <paramref name="more"/> gives another size.</summary>
    public static string[] CreateWords(string name, string network, string image, params IReadOnlyList<string> more) =>
    [
        "create", "vm", name, "--network", network, "--image", image,
        .. _size.Where(s => !more.Contains(s.Option, StringComparer.Ordinal)).SelectMany(s => (string[])[s.Option, s.Value]),
        .. more,
    ];

    /// <summary>Creates the VM on this node. Returns before the guest has booted.</summary>
    public static async Task<TestVm> CreateAsync(LanNode node, string name, string network, string image, params IReadOnlyList<string> more) =>
        new(node, (await node.KctlAsync([.. CreateWords(name, network, image, more), "-o", "json"])).OrThrow().Read(ApiJson.Default.VmReceipt));

    public async Task<VmSummary> SummaryAsync() => (await DetailAsync()).Summary;

    public async Task<VmDetail> DetailAsync() =>
        (await Node.KctlAsync("describe", "vm", Name, "-o", "json")).OrThrow().Read(ApiJson.Default.VmDetail);

    /// <summary>Returns everything that the guest has written to its serial console.</summary>
    public async Task<string> ConsoleAsync() => (await Node.KctlAsync("console", "vm", Name, "--log")).OrThrow().Stdout;

    /// <summary>Waits until the console has <see cref="ReadyLine"/>.</summary>
    public Task BootedAsync() => Until.SeenAsync($"VM {Name} has booted", async () =>
        await ConsoleAsync() is var log && log.Contains(ReadyLine, StringComparison.Ordinal) ? null : log);

    /// <summary>Waits until the guest serves its host name by HTTP.</summary>
    public Task<TimeSpan> ServesAsync(Guest from, TimeSpan within) => Until.SeenAsync(
        within,
        $"VM {Name} on {Node.Name} answers {from.Name} by HTTP with its name",
        async () => (await GetAsync(from, "", TimeSpan.FromSeconds(2))).Stdout.Trim() is var said && said == Name ? null : $"'{said}'; {await StateAsync()}");

    /// <summary>Sends an HTTP request from a guest in a namespace.</summary>
    /// <param name="path">Without the leading slash.</param>
    /// <param name="limit">At most 50 s.</param>
    public Task<CommandResult> GetAsync(Guest from, string path, TimeSpan limit) => from.ExecAsync(
        "curl", "--silent", "--show-error", "--fail", "--noproxy", Address, "--max-time", $"{limit.TotalSeconds:0}", $"http://{Address}/{path}");

    public async Task DeleteAsync() => (await Node.KctlAsync("delete", "vm", Name, "--force")).OrThrow();

    private async Task<string> StateAsync()
    {
        try
        {
            VmSummary vm = await SummaryAsync();
            return $"its state is {vm.State}{(vm.Reason is null ? "" : $" ({vm.Reason})")}";
        }
        catch (Exception e) when (e is CommandFailedException or JsonException or TimeoutException)
        {
            return e.Message;
        }
    }
}
