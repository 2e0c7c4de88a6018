using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Transfers.Shares;

namespace Kcore.Ctl.Commands.Backups;

/// <summary>Reads the options that name a share, and tests the share of a schedule.</summary>
internal static class ShareOptions
{
    public const string Forms = "nfs://SERVER/PATH or smb://USER@SERVER/SHARE";
    public const string Hint = $"the password of a share belongs into {SharePassword.Flag}";

    private static readonly TimeSpan TestLimit = TimeSpan.FromMinutes(2);

    public static Option<string?> PasswordFile() =>
        new(SharePassword.Flag) { Description = "has the password of the user of an SMB share; - is standard input", HelpName = "FILE" };

    /// <summary>Returns the URL of a share in any of its forms. Null if the text names no share.</summary>
    public static string? Url(string text) =>
        (ShareAddress.Parse(text) ?? (Path.Exists(text) ? null : ShareAddress.ParseOtherForm(text, Directory.Exists)))?.ToString();

    /// <returns>Null if no file is given.</returns>
    public static string? Password(Session session, string place, string? file) => GivenText.Of(file) is { } given
        ? SharePassword.Check(place, RepositoryOptions.SecretText(session, SharePassword.Flag, given))
        : null;

    /// <summary>Lets each node write to a share that is new to it, because the daemon would only fail at night.</summary>
    /// <exception cref="ProblemException">The schedule is invalid, or a node cannot use the share.</exception>
    public static void Test(Session session, CreateBackupRequest request, CreateBackupRequest present, string here, bool update)
    {
        session.Client.CreateSchedule(request, update, dryRun: true);
        bool isChanged = request.To != present.To || request.SharePassword is not null;
        foreach (string node in (request.Nodes ?? [here]).Where(name => isChanged || present.Nodes?.Contains(name) != true))
        {
            var test = new TestBackupDirectoryRequest { To = request.To!, Node = node, SharePassword = request.SharePassword };
            try
            {
                if (session.Client.Within(TestLimit).TestBackupDirectory(test).Value.Reason is { } reason)
                {
                    LocalJob.Run(session, context => context.Report.Warn($"{request.To} is not tested: {reason}"));
                }
            }
            catch (ProblemException failure) when (failure.Kind == FailureKind.Request)
            {
                throw failure.With(failure.Problem with { Message = $"on node {node}, {failure.Problem.Message}" });
            }
        }
    }
}
