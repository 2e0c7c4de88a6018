using Kcore.Contracts;

namespace Kcore.Transfers.Manifests;

/// <summary>Reads manifests of <c>kind: Group</c>. The fields correspond to the flags of <c>kctl create group</c>. The daemon validates the values.</summary>
internal static class GroupManifest
{
    public static CreateGroupRequest Read(string name, Fields spec)
    {
        var request = new CreateGroupRequest
        {
            Name = name,
            Members = spec.Texts("members"),
            Allow = spec.Restriction("allow"),
            Outgoing = spec.Restriction("outgoing"),
        };
        spec.End();
        return request;
    }
}
