using System.Collections.Immutable;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;
using Kcore.Daemon.Catalog.Facts;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Operations.Alerts;
using Kcore.Daemon.Vms.Schedules;

namespace Kcore.Daemon.Operations.Keys;

/// <summary>Names the secrets on the disk of a node that is no longer in the cluster, and what replaces each. Pure.</summary>
internal static class LostSecrets
{
    public static ImmutableArray<string> Of(string node, CatalogView view)
    {
        bool changesKey = view.Admissions.Any(admitted => admitted.Key is not null);
        List<string> lines = [];
        if (!changesKey)
        {
            lines.Add($"host {node} knows the cluster key until all nodes are upgraded; the key then changes by itself");
        }
        else if (view.Settings.GetValueOrDefault(SettingFact.Https) is { Value: not "" })
        {
            lines.Add("the HTTPS certificate changes with the cluster key, unless it is your own; for the new pin: kctl cluster status");
        }

        string start = $"if others can read the disk of {node}, replace";
        foreach (BackupSchedule schedule in BackupSchedule.All(view))
        {
            string command = $"kctl set schedule {ShellWord.Of(schedule.Name)}";
            if (BackupSchedule.SecretOf(view, schedule.Name) is not null)
            {
                lines.Add($"{start} the password and the credentials of {schedule.Spec.CopyTo}, and then: {command} --password-file FILE");
            }

            if (ShareRequest.Of(schedule.Spec.To) is { Address.User: not null } share)
            {
                lines.Add($"{start} the password for {share}, and then: {command} --share-password-file FILE");
            }
        }

        lines.AddRange(new AlertSettings(view.Settings).Alerts.Where(alert => HasSecretUrl(alert.Spec))
            .Select(alert => $"{start} the URLs of an alert: {Renewal(alert.Spec)}"));
        var accounts = new StoredAccounts(view);
        foreach (Account user in accounts.All)
        {
            string name = ShellWord.Of(user.Name);
            if (accounts.PasswordOf(user) is not null)
            {
                lines.Add(
                    $"{start} the password of {name}, which works until the user sets another one with a link: kctl create user {name}");
            }

            if (user.Totp is not null)
            {
                lines.Add($"{start} the second factor of a user: kctl set user {name} --reset-totp");
            }
        }

        return [.. lines];
    }

    private static string Renewal(CreateAlertRequest alert)
    {
        string name = ShellWord.Of(alert.Name);
        string format = alert.Format is null ? "" : $" --format {ShellWord.Of(alert.Format)}";
        string heartbeat = alert.Heartbeat is null ? "" : " --heartbeat URL";
        return $"kctl delete alert {name}, and then kctl create alert {name} --to URL{format}{heartbeat}";
    }

    private static bool HasSecretUrl(CreateAlertRequest alert) =>
        alert.Heartbeat is not null || alert.To?.StartsWith("http", StringComparison.OrdinalIgnoreCase) == true;
}
