using System.Security.Cryptography;
using System.Text;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Clones;

namespace Kcore.Transfers.Restores;

/// <summary>
/// Starts a temporary copy of a backup on the serving node, and waits for a sign of life. The copy is alone on an isolated network without NAT, so it can
/// answer its host and reach nothing else.
/// </summary>
internal sealed class BootCheck(TransferContext context, TimeSpan timeout)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <returns>The sign of life.</returns>
    /// <exception cref="ProblemException">The copy cannot be created, or shows no sign of life.</exception>
    public string Run(StoredVm stored)
    {
        // The same backups always get the same name, so the next check removes what a killed one has left.
        string node = context.Client.GetStatus().Value.Node;
        byte[] digest = SHA256.HashData(Encoding.UTF8.GetBytes($"{node}:{Path.GetDirectoryName(stored.Backup)}"));
        string name = BootCheckNames.Prefix + Convert.ToHexStringLower(digest.AsSpan(0, 4));
        Remove(context.Client, name);
        try
        {
            CreateNetwork(name, node, digest[0]);
            CreateVmRequest request = stored.Request with
            {
                Name = name,
                Nics = [CloneJob.InPlaceOf(stored.Request.Nics?.FirstOrDefault(), new VmNicRequest { Network = name })],
                DesiredState = "running",
                Restart = "never",
                InheritedGroups = null,
                After = null,
                AfterTimeoutSeconds = null,
                TargetNode = null,
                Isos = null,
                Boot = null,
                Protect = null,
                CopyOn = null,
            };
            return stored.Source(context, isClone: true).Create(context, request).Value.Vm is { State: "Failed" } vm
                ? throw Dead($"its clone does not start: {vm.Reason}")
                : Wait(name, stored.Request.Name);
        }
        finally
        {
            Remove(context.Client.ForCleanUp(), name);
        }
    }

    private static ProblemException Dead(string message) => new(new Problem(ErrorCode.FailedPrecondition, message, [], null));

    /// <summary>The data disks of a deleted VM become kept disks, so they are deleted afterwards.</summary>
    private static void Remove(KcoreClient client, string name)
    {
        if (client.ListVms().Value.Any(vm => vm.Name == name))
        {
            client.DeleteVm(name, force: true);
        }

        foreach (DiskInfo disk in client.ListDisks().Value.Disks.OrEmpty().Where(d => d.Vm is null && d.Name.StartsWith(name + "-", StringComparison.Ordinal)))
        {
            client.DeleteKeptDisk(disk.Name);
        }

        if (client.ListNetworks(all: true).Value.Any(network => network.Name == name))
        {
            client.DeleteNetwork(name);
        }
    }

    /// <summary>The subnet is in the range for tests of RFC 2544, above the addresses of the mesh.</summary>
    private void CreateNetwork(string name, string node, int first)
    {
        HashSet<string> taken = [.. context.Client.ListNetworks(all: true).Value.Select(n => n.GatewayIp)];
        IEnumerable<string> gateways = Enumerable.Range(first, 128).Select(i => $"198.18.{128 + (i % 128)}.1");
        var network = new CreateNetworkRequest
        {
            Name = name,
            Type = "vxlan",
            GatewayIp = gateways.FirstOrDefault(gateway => !taken.Contains(gateway)),
            TargetNode = node,
            Isolated = true,
            NoOutboundNat = true,
            Dhcp = true,
            Encryption = "none",
        };
        context.Client.CreateNetwork(network);
    }

    /// <summary>Firmware and boot loaders write to the console too, so other output proves nothing.</summary>
    private string Wait(string name, string original)
    {
        long start = context.Time.GetTimestamp();
        while (true)
        {
            VmPing ping = context.Client.PingVm(name).Value;
            using var log = new MemoryStream();
            context.Client.GetVmLog(name, follow: false, log.Write);
            string console = Encoding.UTF8.GetString(log.ToArray());
            if (ping.Answers || console.Contains(" login:", StringComparison.Ordinal))
            {
                return ping.Answers ? "answered a ping" : "showed a login prompt";
            }

            TimeSpan elapsed = context.Time.GetElapsedTime(start);
            if (ping.State is "Failed" or "Stopped" || elapsed >= timeout)
            {
                string end = elapsed >= timeout ? $"within {timeout.TotalSeconds:0.#} s" : $"before it ended ({ping.Reason ?? ping.State})";
                string? last = console.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries).LastOrDefault();
                throw Dead($"its clone showed no sign of life {end}{(last is null ? "" : $"; its console ends with: {last[..Math.Min(last.Length, 120)]}")}");
            }

            context.Report.Activity($"clone of VM '{original}': waiting for a sign of life, {elapsed.TotalSeconds:0} s");
            context.Pause(Interval);
            context.Token.ThrowIfCancellationRequested();
        }
    }
}
