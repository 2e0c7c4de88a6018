using System.Globalization;
using Kcore.Contracts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Cluster.Members;
using Kcore.Daemon.Dataplane;
using Kcore.Daemon.Dataplane.Facts;
using Kcore.Daemon.Dataplane.Probes.Links;
using Kcore.Daemon.Dataplane.Probes.Mesh;
using Kcore.Daemon.Dataplane.Probes.Tunnels;
using Kcore.Daemon.Operations.Networks;
using Kcore.Daemon.Operations.Reports;
using Kcore.Daemon.Operations.Usage;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Reconciliation;
using Kcore.Daemon.Vms.Commands;
using Kcore.Daemon.Vms.HighAvailability;
using Kcore.Daemon.Vms.Records;
using Kcore.Daemon.Vms.Schedules;
using Kcore.Gossip;

namespace Kcore.Daemon.Operations.Metrics;

/// <summary>Exports what this node knows as metrics. Names are labels, and only one metric has an address.</summary>
internal sealed class NodeMetrics(
    LocalNode self, StatusReports status, CatalogHub catalog, GossipReports gossip, DataplaneReports kernel, PathObservationSets paths, VmTable vms,
    VmReports reports, ProtectionService protection, BackupSchedules backups, GuestMetrics guests, DataplaneLoop dataplane, StateDatabase database,
    Published<LinkStatus> links, MeshPathLoop mesh, TimeProvider time)
{
    /// <summary>Number of hexadecimal digits of the digest that a double represents exactly (52 bits).</summary>
    private const int DigestDigits = 13;

    public string Page()
    {
        StatusReport now = status.Report();
        CatalogSnapshot known = catalog.Current.Current;
        MetricsText text = new();
        text.Gauge("kcore_build_info", "Always 1; the version is a label.", new Sample(1, ("version", now.Version)));
        text.Gauge("kcore_degraded_findings", "Failures that kctl status shows, of all nodes.", new Sample(now.Degraded.Length));
        text.Gauge(
            "kcore_findings",
            "Findings of all nodes, by check and severity; no value for a check without findings.",
            (now.Findings ?? []).CountBy(f => (f.Check, f.Severity)).Select(f => new Sample(f.Value, ("check", f.Key.Check), ("severity", f.Key.Severity))));
        text.Gauge(
            "kcore_vm_state",
            "Always 1; the state of the VM on this node is a label.",
            vms.Current.Current.Records.Values.Where(v => v.IsHere).Select(reports.Summarise).Select(v => new Sample(1, ("vm", v.Name), ("state", v.State.ToLowerInvariant()))));
        text.Gauge(
            "kcore_vm_copy_complete",
            "1 if another node starts this protected VM when this node fails, otherwise 0.",
            vms.Current.Current.Records.Values.Where(v => v is { IsHere: true, Protection: not null })
                .Select(v => new Sample(protection.Describe(v)!.IsComplete ? 1 : 0, ("vm", v.Name))));
        text.Gauge(
            "kcore_vm_ha_state",
            "Always 1; the high-availability state of this protected VM, and the reason for it, are labels.",
            from vm in vms.Current.Current.Records.Values
            let ha = vm.IsHere ? protection.StatusOf(vm) : null
            where ha is not null
            select new Sample(1, ("vm", vm.Name), ("state", ha.State.ToString().ToLowerInvariant()), ("reason", ha.Cause?.Reason ?? "")));
        text.Gauge(
            "kcore_backup_last_success_timestamp_seconds",
            "Each VM of a backup schedule has a backup that is at least as new; 0 if a VM has none.",
            backups.Current.Where(s => s.Present.Any()).Select(s => new Sample(s.LastSuccess?.ToUnixTimeSeconds() ?? 0, ("schedule", s.Schedule.Name))));
        text.Gauge(
            "kcore_backup_last_copy_timestamp_seconds",
            "Each VM of a backup schedule has an offsite copy that is at least as new; 0 if a VM has none.",
            from state in backups.Current
            where state.Schedule.Repository is not null && state.Present.Any()
            select new Sample(state.LastCopy?.ToUnixTimeSeconds() ?? 0, ("schedule", state.Schedule.Name)));
        guests.AddTo(text);
        AddCluster(text, now, known);
        AddLog(text, now.Consensus);
        AddDataplane(text, kernel.Status.Current);
        AddAddresses(text, known);
        AddWork(text);
        AddProcess(text);
        return text.ToString();
    }

    private void AddCluster(MetricsText text, StatusReport now, CatalogSnapshot known)
    {
        text.Gauge(
            "kcore_peers",
            "Other members, by their state as this node sees it.",
            Enum.GetValues<MemberStatus>().Select(s => new Sample(
                known.Members.Count(m => m.Id != self.Id && m.Status == s), ("state", s.ToString().ToLowerInvariant()))));
        text.Gauge(
            "kcore_peers_rebooting",
            "Other members that are down for a planned reboot, until its deadline.",
            new Sample(known.Members.Count(m => PlannedReboot.Of(m, known, time.GetUtcNow())?.Phase == RebootPhase.Down)));
        text.Gauge(
            "kcore_state_digest",
            "First 52 bits of the digest of this node's copy of the catalog; the same on all nodes.",
            new Sample(long.Parse(now.Digest.AsSpan(0, DigestDigits), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture)));
        text.Gauge(
            "kcore_state_divergence_seconds",
            "How long the catalog of a peer has differed from this node's; no value while it is the same.",
            gossip.Differing.Select(d => new Sample((time.GetUtcNow() - d.Value).TotalSeconds, ("peer", NameOf(d.Key)))));
        text.Gauge(
            "kcore_peer_path_up",
            "Whether tunnel packets reach a peer and are answered.",
            Asked().Select(p => new Sample(p.Sight.State == PathState.Broken ? 0 : 1, ("peer", NameOf(p.Peer)))));
        text.Gauge(
            "kcore_peer_path_mtu_bytes",
            "Largest IPv4 packet that was answered on the path to a peer.",
            Asked().Where(p => p.Sight.State != PathState.Broken).Select(p => new Sample(p.Sight.Passes ?? p.Sight.Full, ("peer", NameOf(p.Peer)))));
        text.Gauge("kcore_peer_link_up", "Whether a peer answers the probes on a link.", OfLinks(s => s.State != LinkState.Dead));
        text.Gauge("kcore_peer_link_in_use", "Whether a link carries the traffic to a peer.", OfLinks(s => s.IsInUse));
        AddMesh(text, [.. MeshPathReports.Of(mesh.Sights(), known).Select(p => p.Value with { To = NameOf(p.Key) })]);

        IEnumerable<Sample> OfLinks(Func<LinkSight, bool> holds) => links.Current.Sights.Where(s => s.State != LinkState.Unknown)
            .Select(s => new Sample(holds(s) ? 1 : 0, ("peer", NameOf(s.Peer)), ("link", LinkTexts.NameOf(s.Path.Link))));

        // Collectors reject two values with equal labels, so add the id to a name that several nodes have.
        string NameOf(NodeId peer) => known.Gossip.Members.Members.Count(m => m.Name == known.NameOf(peer)) > 1 ? $"{known.NameOf(peer)} {peer.Short}" : known.NameOf(peer);

        IEnumerable<(NodeId Peer, PathObservation Sight)> Asked() =>
            paths.Direct.Current.Paths.Where(p => p.Value.State != PathState.Unknown).Select(p => (p.Key, p.Value));
    }

    /// <summary>Each new endpoint or relay begins a new series at the collector, so only one metric has these labels.</summary>
    internal static void AddMesh(MetricsText text, MeshPath[] peers)
    {
        if (peers is [])
        {
            return;
        }

        MeshPath[] found = [.. peers.Where(p => p.Kind != MeshPath.None)];
        text.Gauge(
            "kcore_peer_mesh_up",
            "Whether a peer answers on its path through the mesh.",
            peers.Select(p => new Sample(p.Answers ? 1 : 0, ("peer", p.To))));
        text.Gauge(
            "kcore_peer_mesh_relayed",
            "Whether another node relays the path to a peer; no value without a path.",
            found.Select(p => new Sample(p.Kind == MeshPath.Relayed ? 1 : 0, ("peer", p.To))));
        text.Gauge(
            "kcore_peer_mesh_round_trip_seconds",
            "Round trip of the probes to a peer; no value while it does not answer.",
            peers.Where(p => p.RoundTripSeconds is not null).Select(p => new Sample(p.RoundTripSeconds!.Value, ("peer", p.To))));
        text.Gauge(
            "kcore_peer_mesh_path_info",
            "Always 1; the relay and the endpoint of the path to a peer are labels.",
            found.Select(p => new Sample(1, ("peer", p.To), ("relay", p.Relay ?? ""), ("endpoint", p.Endpoint ?? ""))));
    }

    private static void AddLog(MetricsText text, ConsensusStatus log)
    {
        text.Gauge("kcore_quorum", "Whether enough voters are seen to give out addresses.", new Sample(log.Quorum ? 1 : 0));
        text.Gauge("kcore_quorum_margin_voters", "How many more voters may fail before no address can be given out.", new Sample(log.Margin));
        text.Gauge("kcore_log_leader", "Whether this node leads the Raft log.", new Sample(log.Role == "leader" ? 1 : 0));
        text.Gauge("kcore_log_term", "Term of the Raft log this node knows of.", new Sample(log.Term));
        text.Gauge("kcore_log_commit_index", "Last entry of the Raft log that this node knows to be committed.", new Sample(log.Commit));
        text.Gauge("kcore_log_applied_index", "Last entry of the Raft log that this node has applied.", new Sample(log.Applied));
    }

    private void AddDataplane(MetricsText text, ReconcileStatus pass)
    {
        text.Gauge(
            "kcore_network_ready", "Whether a network works on this node.", pass.Networks.Select(n => new Sample(n.Value.IsReady ? 1 : 0, ("network", n.Key))));
        text.Gauge(
            "kcore_nics",
            "Guests' NICs on this node, by network and whether they work.",
            from network in pass.Networks
            from state in (IEnumerable<(string Name, bool Ready)>)[("ready", true), ("failed", false)]
            select new Sample(network.Value.Nics.Count(n => n.Value.Failure is null == state.Ready), ("network", network.Key), ("state", state.Name)));
        text.Counter(
            "kcore_guest_dropped_frames_total",
            "Frames with a spoofed address that were dropped at the port of a guest.",
            pass.Drops.Select(d => new Sample(d.Count.Packets, ("network", d.Network), ("nic", d.Nic), ("reason", d.Reason.ToString().ToLowerInvariant()))));
        text.Counter("kcore_kernel_repairs_total", "Kernel objects that were repaired after a change by another program.", new Sample(kernel.Repairs));
        text.Gauge("kcore_kernel_fights", "Kernel objects whose repair another program keeps reverting.", new Sample(kernel.Fights.Length));
        text.Gauge("kcore_firewall_blocks", "Firewall rules of other programs that drop traffic of guests.", new Sample(pass.Blocks.Length));
        text.Gauge(
            "kcore_reconcile_duration_seconds", "Duration of the last comparison with the kernel, with its repairs.", new Sample(pass.Took.TotalSeconds));
        text.Gauge(
            "kcore_reconcile_age_seconds",
            "Time since the last comparison with the kernel; no value before the first.",
            ReferenceEquals(pass, ReconcileStatus.None) ? [] : [new Sample((time.GetUtcNow() - pass.At).TotalSeconds)]);
    }

    private void AddAddresses(MetricsText text, CatalogSnapshot known)
    {
        text.Gauge(
            "kcore_ipam_addresses",
            "Addresses of overlays, and of this node's own networks, by state: used, free, parked (in an emergency reserve), resting (released, free again later), released (not assigned again).",
            from network in known.View.AllNetworks
            let usage = Usage(network, known)
            where usage is not null
            from state in (IEnumerable<(string Name, long Count)>)[("used", usage.Used), ("free", usage.Free), ("resting", usage.Resting), ("parked", usage.Parked), ("released", usage.Released)]
            select new Sample(state.Count, ("network", network.Name), ("state", state.Name)));
    }

    private PoolUsage? Usage(Network network, CatalogSnapshot known) => network switch
    {
        { Conflict: not null } => null,
        { Spec.Type: NetworkType.Vxlan } => known.View.Pools.TryGetValue(network.Uid, out PoolFact? pool)
            ? new PoolUsage(pool.Size, pool.Used, pool.Free, null, pool.Resting, pool.Parked)
            : null,
        { Spec.Type: NetworkType.Nat } when network.Home == self.Id => AddressReports.LocalUsage(network, known),
        _ => null,
    };

    private void AddWork(MetricsText text)
    {
        text.Counter(
            "kcore_catalog_wakeups_total", "Loops of kcored that a view of the catalog has woken.", new Sample(catalog.Current.Wakeups));
        text.Counter("kcore_catalog_views_total", "Views of members and facts that the loops of kcored got.", new Sample(catalog.Current.Read().Revision));
        text.Counter("kcore_reconcile_passes_total", "Complete comparisons with the kernel.", new Sample(dataplane.CompletePasses));
        text.Counter("kcore_database_commits_total", "Transactions of the state database, each with a flush.", new Sample(database.Commits));
        text.Gauge("kcore_database_memory_bytes", "Memory of SQLite, including its page cache.", new Sample(SqliteLibrary.UsedBytes));
    }

    /// <summary>Uses the standard names for metrics of a process.</summary>
    private static void AddProcess(MetricsText text)
    {
        text.Counter("process_cpu_seconds_total", "CPU time of kcored.", new Sample(Environment.CpuUsage.TotalTime.TotalSeconds));
        text.Gauge("process_resident_memory_bytes", "Memory of kcored.", new Sample(Environment.WorkingSet));
    }
}
