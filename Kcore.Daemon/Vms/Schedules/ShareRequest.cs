using Kcore.Client;
using Kcore.Daemon.Catalog;
using Kcore.Daemon.Catalog.View;
using Kcore.Daemon.Tasks;
using Kcore.Transfers.Shares;

namespace Kcore.Daemon.Vms.Schedules;

/// <summary>The share that a request names as its directory.</summary>
/// <param name="Password">Null if the request has none.</param>
internal sealed record ShareRequest(ShareAddress Address, string? Password)
{
    /// <summary>Refuses the forms of other programs and changes none, because clients compare the stored text with theirs.</summary>
    /// <returns>Null if the directory is no share. <c>//data/x</c> is a path, as in all released versions.</returns>
    /// <exception cref="RefusedException">InvalidArgument.</exception>
    public static ShareRequest? Of(string? to, string? password = null)
    {
        try
        {
            ShareAddress? share = ShareAddress.Parse(to ?? "");
            if (share is null && ShareAddress.ParseOtherForm(to ?? "", isLocal: _ => true) is { } url)
            {
                throw Errors.Invalid($"a share is written as a URL: {url}", "a path on the nodes begins with a single '/'");
            }

            string? valid = to is null || password is null ? null : SharePassword.Check(to, password);
            return share is null ? null : new ShareRequest(share, valid);
        }
        catch (ProblemException e)
        {
            throw new RefusedException(e.Problem);
        }
    }

    /// <summary>Returns the login of a former schedule, if its password is stored and no schedule needs it any more.</summary>
    public static string? UnusedLogin(BackupSchedule former, CatalogView view) => LoginOf(former) is { } login
        && ShareLogins.In(view).ContainsKey(login) && BackupSchedule.All(view).All(other => LoginOf(other) != login) ? login : null;

    public bool LacksPassword(CatalogView view) => Address.User is not null && (Password ?? StoredIn(view)) is null;

    public bool ChangesPassword(CatalogView view) => Password is not null && Password != StoredIn(view);

    /// <summary>Leaves out the password.</summary>
    public override string ToString() => Address.ToString();

    private static string? LoginOf(BackupSchedule schedule) => ShareAddress.Parse(schedule.Spec.To!)?.Login;

    private string? StoredIn(CatalogView view) => ShareLogins.In(view).GetValueOrDefault(Address.Login);
}
