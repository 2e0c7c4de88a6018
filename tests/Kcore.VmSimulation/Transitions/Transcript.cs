using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.VmSimulation.Nodes;
using Kcore.VmSimulation.Qemu;

namespace Kcore.VmSimulation.Transitions;

/// <summary>
/// Writes a line for each change of one protected VM: of its row in the Raft log, of its guest, and of its state. It leaves out times and
/// messages, so that the text changes only with the protocol.
/// </summary>
internal sealed class Transcript
{
    private static readonly string[] Events = ["VmClaimed", "VmTakenOver", "VmGivenUp", "VmFrozen", "VmFenced", "AutomaticStep"];

    /// <summary>A healthy replica answers much sooner.</summary>
    private static readonly TimeSpan LongWait = TimeSpan.FromSeconds(1);

    private readonly SimulatedCluster _cluster;
    private readonly TextWriter _output;
    private readonly Dictionary<SimulatedNode, string> _guests = [];
    private string? _row;

    public Transcript(SimulatedCluster cluster, TextWriter output)
    {
        (_cluster, _output) = (cluster, output);
        cluster.EventAdded = NoteEvent;
    }

    /// <summary>Until this is set, changes are followed but not written.</summary>
    public bool IsWriting { get; set; }

    /// <summary>Begins a paragraph with a fault or a repair.</summary>
    public void Announce(string action, params string[] explanation)
    {
        Look();
        _output.WriteLine();
        _output.WriteLine($"! {action}");
        Array.ForEach(explanation, line => _output.WriteLine($"# {line}"));
    }

    /// <summary>Call this after each step of the simulation.</summary>
    public void Look()
    {
        string? row = _cluster.Log.Protections.Values.Select(Describe).FirstOrDefault();
        if (row is not null && row != _row)
        {
            _row = row;
            Write("log", "row", row);
        }

        foreach (SimulatedNode node in _cluster.Nodes)
        {
            string guest = Describe(node.Machine.Hypervisors.FirstOrDefault());
            if (guest != _guests.GetValueOrDefault(node, guest))
            {
                Write(node.Name, "guest", guest);
            }

            _guests[node] = guest;
        }
    }

    private string Describe(ProtectionFact row) =>
        $"owner {_cluster[row.Owner].Name}, replica on {_cluster[row.Copy].Name} {(row.IsComplete ? "counts" : "does not count")}"
        + (row.IsClaimed ? ", claimed" : "");

    private string Describe(SimulatedQemu? qemu) => qemu switch
    {
        null => "is off",
        { State: "prelaunch" } => "waits for its start",
        { State: "shutdown" } => "shuts down",
        { Runs: false } => "is paused",
        _ when _cluster.Scheduler.Now - qemu.Guest.WaitingSince > LongWait => "waits for its disk",
        _ => "runs",
    };

    private void NoteEvent(SimulatedNode node, EventInfo item)
    {
        Look();
        string reason = item.Details.TryGetValue("reason", out string? named) ? $" ({named})" : "";
        if (item.Type == "VmHaStateChanged")
        {
            Write(node.Name, "state", item.Details["state"] + reason);
        }
        else if (Events.Contains(item.Type, StringComparer.Ordinal))
        {
            Write(node.Name, "event", item.Type + reason);
        }
    }

    private void Write(string place, string kind, string text)
    {
        if (IsWriting)
        {
            _output.WriteLine($"{place,-4} {kind,-6} {text}");
        }
    }
}
