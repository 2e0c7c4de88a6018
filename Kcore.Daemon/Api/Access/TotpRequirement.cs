using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Events;

namespace Kcore.Daemon.Api.Access;

/// <summary>The setting that requires a second factor of all users. <see cref="AccessGate"/> enforces it.</summary>
internal sealed class TotpRequirement(LocalNode self, AccountStore store, EventLog events)
{
    private const string On = "on", Off = "off";

    public bool IsOn => store.Stored.RequiresTotp;

    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public Task<ChangeReceipt> SetAsync(string text, CancellationToken token)
    {
        string value = text.Trim().ToLowerInvariant();
        return value is On or Off
            ? store.InTurnAsync(() => StoreAsync(value), token)
            : throw Errors.Invalid($"require-totp must be on or off, and not '{text}'", Remedy.Run("kctl set cluster --help"));
    }

    private async Task<ChangeReceipt> StoreAsync(string value)
    {
        string before = IsOn ? On : Off;
        var receipt = new ChangeReceipt(value == before ? "unchanged" : "set", "RequireTotp", value, self.Name);
        if (value == before)
        {
            return receipt;
        }

        await store.SetAsync(StoredAccounts.RequireTotpSetting, value == On ? On : "");
        events.Add(
            EventTypes.ClusterSettingChanged, $"required second factor: {before} -> {value}", self.Id.ToString(),
            StoredAccounts.RequireTotpSetting, ("value", value));
        ImmutableArray<string> warnings = value == On ? [.. Warnings()] : [];
        return receipt with { Warnings = warnings.IsEmpty ? null : warnings };
    }

    private IEnumerable<string> Warnings()
    {
        string[] users = [.. store.Stored.All.Where(account => account is { TokenHash: null, Totp: null }).Select(user => user.Name)];
        string[] affected = users is [] ? [] : [$"these users must now set up a second factor: {string.Join(", ", users)}"];
        return affected.Concat(store.StillAccepting("users without a second factor"));
    }
}
