using System.Text;
using Kcore.Contracts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Gossip.Wire;

namespace Kcore.Daemon.Catalog;

/// <summary>Writes settings of the whole cluster. Like a network, a setting is a claim in this node's own origin, so changing it needs no quorum.</summary>
internal static class ClusterSetting
{
    /// <summary>Sets a value and waits until the catalog shows it, or a newer one.</summary>
    public static async Task SetAsync(LocalNode self, ClusterLoop cluster, CatalogHub catalog, string name, string value, CancellationToken token)
    {
        // No node could read a longer one.
        RequireSize($"the name '{name}'", name, WireLimits.NameBytes);
        RequireSize($"the value of '{name}'", value, SettingFact.ValueBytesMax);
        if (value.Length > 0 && !catalog.Current.Current.View.Settings.ContainsKey(name))
        {
            CatalogSpace.Require(catalog.Current.Current);
        }

        var fact = new SettingFact(name, value, new ClaimStamp(catalog.Current.Current.View.ClaimCounter + 1, self.Id, 0));
        await cluster.PutAsync([FactCodec.Publish(fact)], token);
        await catalog.Current.WhenAsync(s => s.View.Settings.TryGetValue(name, out SettingFact? now) && now.Stamp.CompareTo(fact.Stamp) >= 0, token);
    }

    private static void RequireSize(string subject, string text, int limit)
    {
        int bytes = Encoding.UTF8.GetByteCount(text);
        if (bytes > limit)
        {
            throw Errors.Exhausted($"{subject} has {bytes} bytes, and the catalog allows {limit}", Remedy.ShowStatus);
        }
    }
}
