using Kcore.Contracts;

namespace Kcore.Client;

/// <summary>The reasons why no daemon may be restarted now. Each method returns one as a sentence, or null.</summary>
public static class ClusterReadiness
{
    public static string? MissingNode(this KcoreClient client) =>
        client.Nodes().FirstOrDefault(n => n.Status != "alive") is { } absent ? $"node {absent.Name} is {absent.Status}" : null;

    public static string? MissingVoter(this KcoreClient client) => client.GetCluster().Value switch
    {
        { Quorum: false } or { Source: not "leader" } => "the voters have no leader",
        { Changing: true } => "the voters are changing",
        var log => log.Voters.OrEmpty().FirstOrDefault(v => v.State != "ok") is { } voter ? $"voter {voter.Name} is {voter.State}" : null,
    };

    public static string? MissingReplica(this KcoreClient client) => client.Vms()
        .Where(v => v.Protected is not null)
        .Select(client.DetailOf)
        .Where(v => v.Copy is { IsComplete: false })
        .Select(v => $"VM '{v.Summary.Name}' is not protected: {v.Copy!.Reason ?? "its replica is being made"}")
        .FirstOrDefault();

    /// <param name="own">The id of a task that does not count.</param>
    public static string? RunningTask(this KcoreClient client, string? own = null)
    {
        TaskReport report = client.ListTasks().Value;
        return report.Tasks.OrEmpty().FirstOrDefault(t => t.State == "running" && t.Id != own) is { } task
            ? $"task {task.Id} is running: {task.Text}"
            : report.Missing.OrEmpty().FirstOrDefault();
    }

    /// <summary>A backup, restore, import or export that kctl makes itself is no task.</summary>
    public static string? RunningTransfer(this KcoreClient client) =>
        client.ListTransfers().Value.Transfers.OrEmpty() is [var transfer, ..]
            ? $"a disk of VM '{transfer.Vm}' is being {(transfer.Direction == "read" ? "read" : "written")} through node {transfer.Node}"
            : null;
}
