using System.Data.Common;
using System.Text.Json;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Gossip;

namespace Kcore.Daemon.Api.Access;

/// <summary>Writes the settings of users, tokens and logins. The changes of this node take turns.</summary>
internal sealed class AccountStore(LocalNode self, ClusterLoop cluster, CatalogHub catalog) : IDisposable
{
    private readonly SemaphoreSlim _turn = new(1);

    public StoredAccounts Stored => new(catalog.Current.Current.View);

    /// <summary>The names of the nodes that a change does not reach now.</summary>
    public IEnumerable<string> SilentNodes => catalog.Current.Current.Gossip.Members.Members
        .Where(m => m.Status is MemberStatus.Suspect or MemberStatus.Dead).Select(m => m.Name);

    /// <summary>Warns of each node that a revocation does not reach.</summary>
    public IEnumerable<string> StillAccepting(string what) =>
        SilentNodes.Select(node => $"node {node} does not answer, and accepts {what} until it is connected again");

    /// <summary>A client that disconnects does not cancel this, because the following change must see the result.</summary>
    public Task SetAsync(string setting, string value) =>
        ClusterSetting.SetAsync(self, cluster, catalog, setting, value, CancellationToken.None);

    public Task SetAsync(Account account) =>
        SetAsync(StoredAccounts.SettingOf(account.Name), JsonSerializer.Serialize(account, AccountJson.Default.Account));

    /// <summary>Stores a note about a valid login.</summary>
    /// <param name="wait">How long to wait for other changes.</param>
    public async Task TrySetAsync(string setting, string value, TimeSpan wait)
    {
        if (!await _turn.WaitAsync(wait))
        {
            return;
        }

        try
        {
            await SetAsync(setting, value);
        }
        catch (Exception e) when (e is RefusedException or IOException or DbException)
        {
            // The login is still valid, so its request must also work on a node that cannot write.
        }
        finally
        {
            _turn.Release();
        }
    }

    public async Task<T> InTurnAsync<T>(Func<Task<T>> change, CancellationToken token)
    {
        await _turn.WaitAsync(token);
        try
        {
            return await change();
        }
        finally
        {
            _turn.Release();
        }
    }

    public void Dispose() => _turn.Dispose();
}
