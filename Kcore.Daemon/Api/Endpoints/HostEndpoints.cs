using Kcore.Contracts;
using Kcore.Daemon.Operations.Drains;
using Kcore.Daemon.Peers.Forwarding;
using Kcore.Daemon.Requests;
using static Kcore.Daemon.Requests.Audience;
using static Kcore.Daemon.Requests.Declaration;

namespace Kcore.Daemon.Api.Endpoints;

/// <summary>The routes that concern the operating system of a node.</summary>
internal sealed class HostEndpoints(HostReboot reboot, OwnUnit unit, TargetNode target) : IApiEndpoints
{
    public IEnumerable<ApiRoute> Declare() =>
    [
        Post<RebootRequest, ChangeReceipt>(Admin, "/v1/node/reboot?targetNode&dryRun!", "rebootNode",
            "Checks the cluster. The `task` in the receipt then drains the node and reboots its host. `vms` cannot migrate.")
            .Answers((call, request) => reboot.BeginAsync(request, call.Flag("dryRun"), call.Caller, call.Token))
            .Through(target.Named("this command")),
        Get<NodeJournal>(Admin, "/v1/node/journal?targetNode&warnings!", "getJournal",
            "Returns the last 500 entries in the journal of kcored. `warnings` selects warnings and errors.")
            .Answers(call => unit.ReadJournalAsync(call.Flag("warnings"), call.Token))
            .Through(target.Named("this command")),
    ];
}
