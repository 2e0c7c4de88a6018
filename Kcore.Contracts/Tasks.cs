using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>One row of <c>kctl get tasks</c>: long work of a daemon, which goes on when its client is gone.</summary>
/// <param name="Id">The name of the node, a hyphen, and 6 hexadecimal digits.</param>
/// <param name="Kind">
/// <c>drain</c>, <c>move</c>, <c>copy</c> (a clone), <c>snapshot</c>, <c>rollback</c>, <c>pull</c>, <c>upload</c>, <c>import</c>, <c>backup</c>,
/// <c>offsite</c>, <c>prune</c> (a deletion of backups), <c>restore</c> or <c>reboot</c>.
/// </param>
/// <param name="Subject">The name of the node, VM, image or schedule.</param>
/// <param name="Text">What the task does, such as <c>move VM web-01 to node node-b</c>.</param>
/// <param name="Node">The node whose daemon does the work.</param>
/// <param name="User">Who has begun the task. Null if that is not known.</param>
/// <param name="State"><c>running</c>, <c>done</c>, <c>failed</c> or <c>cancelled</c>.</param>
public sealed record TaskInfo(string Id, string Kind, string Subject, string Text, string Node, string? User, string State, DateTimeOffset StartedAt)
{
    public DateTimeOffset? EndedAt { get; init; }

    /// <summary>The present step of a running task, such as <c>moving VM 'web-01' (2 of 5)</c>.</summary>
    public string? Step { get; init; }

    /// <summary>Null unless the task runs and transfers data.</summary>
    public TransferProgress? Progress { get; init; }

    /// <summary>Why the task has ended without its result.</summary>
    public Problem? Problem { get; init; }
}

/// <param name="Tasks">The oldest one comes first.</param>
/// <param name="Missing">The nodes that did not answer, each with the reason.</param>
public sealed record TaskReport(ImmutableArray<TaskInfo> Tasks, ImmutableArray<string> Missing);

/// <summary>A client reads or writes the disks of a VM, as for a backup, a restore, an import or an export.</summary>
/// <param name="Direction"><c>read</c> or <c>write</c>.</param>
/// <param name="Node">The node that serves or forwards the connection.</param>
public sealed record DiskTransfer(string Vm, string Direction, string Node, DateTimeOffset StartedAt);

/// <param name="Transfers">The oldest one comes first.</param>
/// <param name="Missing">The nodes that did not answer, each with the reason.</param>
public sealed record TransferReport(ImmutableArray<DiskTransfer> Transfers, ImmutableArray<string> Missing);
