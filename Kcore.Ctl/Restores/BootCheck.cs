using System.Security.Cryptography;
using System.Text;
using Kcore.Contracts;
using Kcore.Ctl.Client;
using Kcore.Ctl.Commands;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Restores;

/// <summary>
/// Starts a temporary copy of a backup on the serving node, and waits for a sign of life. The copy is alone on an isolated network without NAT, so it can
/// answer its host and reach nothing else.
/// </summary>
internal sealed class BootCheck(Session session, TimeSpan timeout)
{
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <returns>The sign of life.</returns>
    /// <exception cref="CommandFailure">The copy cannot be created, or shows no sign of life.</exception>
    public string Run(StoredVm stored)
    {
        // The same backups always get the same name, so the next check removes what a killed one has left.
        string node = Replies.Read(session.Client.Get(Routes.Status), Replies.Json.StatusReport).Node;
        byte[] digest = SHA256.HashData(Encoding.UTF8.GetBytes($"{node}:{Path.GetDirectoryName(stored.Backup)}"));
        string name = BootCheckNames.Prefix + Convert.ToHexStringLower(digest.AsSpan(0, 4));
        Remove(session.Client, name);
        try
        {
            CreateNetwork(name, node, digest[0]);
            CreateVmRequest request = stored.Request with
            {
                Name = name,
                Nics = [VmCopy.InPlaceOf(stored.Request.Nics?.FirstOrDefault(), new VmNicRequest { Network = name })],
                DesiredState = "running",
                Restart = "never",
                After = null,
                AfterTimeoutSeconds = null,
                TargetNode = null,
                Isos = null,
                Boot = null,
                Protect = null,
                CopyOn = null,
            };
            byte[] receipt = (stored.Source(session, isCopy: true) with { Warn = _ => { } }).Create(session, request);
            return VmReceipts.Read(receipt).Vm is { State: "Failed" } vm
                ? throw Dead($"its copy does not start: {vm.Reason}")
                : Wait(name, stored.Request.Name);
        }
        finally
        {
            Remove(session.Client.ForCleanUp(), name);
        }
    }

    private static CommandFailure Dead(string message) => new(new Problem(ErrorCode.FailedPrecondition, message, [], null));

    /// <summary>The data disks of a deleted VM become kept disks, so they are deleted afterwards.</summary>
    private static void Remove(DaemonClient client, string name)
    {
        if (ObjectNames.Existing(client, "vm").Contains(name))
        {
            client.Delete(VmCommands.DeletePath(name, force: true, keepDisk: false));
        }

        foreach (string disk in ObjectNames.Existing(client, "disk").Where(d => d.StartsWith(name + "-", StringComparison.Ordinal)))
        {
            client.Delete(Paths.KeptDisk(disk));
        }

        if (ObjectNames.Existing(client, "network").Contains(name))
        {
            client.Delete(Paths.Network(name));
        }
    }

    /// <summary>The subnet is in the range for tests of RFC 2544, which no real network uses.</summary>
    private void CreateNetwork(string name, string node, int first)
    {
        HashSet<string> taken = [.. Replies.ReadList(session.Client.Get(Paths.With(Routes.Networks, "all", "true")), Replies.Json.ImmutableArrayNetworkSummary)
            .Select(n => n.GatewayIp)];
        var network = new CreateNetworkRequest
        {
            Name = name,
            Type = "vxlan",
            GatewayIp = Enumerable.Range(first, 256).Select(i => $"198.18.{i % 256}.1").FirstOrDefault(gateway => !taken.Contains(gateway)),
            TargetNode = node,
            Isolated = true,
            NoOutboundNat = true,
            Dhcp = true,
            Encryption = "none",
        };
        session.Client.Post(Routes.Networks, network, Replies.Json.CreateNetworkRequest);
    }

    /// <summary>Firmware and boot loaders write to the console too, so other output proves nothing.</summary>
    private string Wait(string name, string original)
    {
        Surroundings around = session.Surroundings;
        long start = around.Time.GetTimestamp();
        using var progress = new ProgressText(around);
        while (true)
        {
            VmPing ping = Replies.Read(session.Client.Get(Paths.Vm(name) + Routes.Ping), Replies.Json.VmPing);
            string console = Encoding.UTF8.GetString(session.Client.Get(Paths.Vm(name) + Routes.Log));
            if (ping.Answers || console.Contains(" login:", StringComparison.Ordinal))
            {
                return ping.Answers ? "answered a ping" : "showed a login prompt";
            }

            TimeSpan elapsed = around.Time.GetElapsedTime(start);
            if (ping.State is "Failed" or "Stopped" || elapsed >= timeout)
            {
                string end = elapsed >= timeout ? $"within {timeout.TotalSeconds:0.#} s" : $"before it ended ({ping.Reason ?? ping.State})";
                string? last = console.Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries).LastOrDefault();
                throw Dead($"its copy showed no sign of life {end}{(last is null ? "" : $"; its console ends with: {last[..Math.Min(last.Length, 120)]}")}");
            }

            if (LongRequest.ShowsProgress(session))
            {
                progress.Show($"copy of VM '{original}': waiting for a sign of life, {elapsed.TotalSeconds:0} s");
            }

            around.Pause(Interval);
            around.Interrupted.ThrowIfCancellationRequested();
        }
    }
}
