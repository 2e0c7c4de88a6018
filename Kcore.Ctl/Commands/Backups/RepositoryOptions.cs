using System.CommandLine;
using Kcore.Client;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Typos;
using Kcore.Transfers.Formats;
using Kcore.Transfers.Offsite;
using Kcore.Transfers.Restores;
using Kcore.Transfers.Shares;

namespace Kcore.Ctl.Commands.Backups;

/// <summary>The options that name a repository of restic. No error repeats a credential.</summary>
internal static class RepositoryOptions
{
    public const string PasswordFlag = "--password-file", CopyFlag = "--copy-to";

    public static Option<string?> From() => new("--from")
    {
        Description = "the directory or share of the backups, that of one VM, a file of one backup, or a repository with --password-file",
        HelpName = "PATH",
    };

    /// <param name="more">Continues the description.</param>
    public static Option<string?> CopyTo(string more = "") => new(CopyFlag)
    {
        Description = $"also keep an offsite copy of the backups in a repository of restic: sftp:, s3:, rest:, rclone: or local:{more}",
        HelpName = "REPOSITORY",
    };

    public static Option<string?> PasswordFile() => new(PasswordFlag)
    {
        Description = "has the password of the repository, and can have further lines such as AWS_ACCESS_KEY_ID=KEY; - is standard input",
        HelpName = "FILE",
    };

    /// <summary>Goes with <see cref="From"/>, which names either a repository or a share.</summary>
    public static Option<string?> OriginPasswordFile() => new(PasswordFlag, SharePassword.Flag)
    {
        Description = "has the password of the SMB share, or that of the repository with its credentials; - is standard input",
        HelpName = "FILE",
    };

    public static Option<int?> KeepDays() => new("--copy-keep-days")
    {
        Description = "prune offsite copies this many days older than the latest of their VM and series; 0, the default, prunes nothing",
        HelpName = "DAYS",
    };

    /// <returns>Null if nothing is pruned.</returns>
    public static int? Days(ParseResult parsed, Option<int?> option, int? present = null) => (parsed.GetValue(option) ?? present) switch
    {
        < 0 => throw ProblemException.Invalid($"{option.Name} must not be negative: {parsed.GetValue(option)}"),
        0 => null,
        var days => days,
    };

    /// <summary>Returns the valid text of a password file.</summary>
    public static string Secret(Session session, string file)
    {
        string text = SecretText(session, PasswordFlag, file);
        _ = RepositorySecret.Parse(text);
        return text;
    }

    /// <summary>Reads the file that a flag names.</summary>
    public static string SecretText(Session session, string flag, string file)
    {
        string path = UserFiles.Expand(session, file);
        if (path != "-" && !path.Contains('/', StringComparison.Ordinal) && !File.Exists(path))
        {
            // The word may be the password itself.
            throw ProblemException.Invalid(
                $"{flag} names no file in the current directory", null, "write the password to a file, and name that file");
        }

        // UTF-16 needs twice the bytes.
        return TextFile.Read($"{flag}: {path}", path, session.Surroundings.Input, 2 * RepositorySecret.BytesMax);
    }

    /// <summary>Returns what <c>--from</c> names. With a password file, a path is a repository on this host.</summary>
    public static BackupOrigin Origin(Session session, string from, string? passwordFile)
    {
        // With a password, far:/srv is more likely a repository that lacks its sftp: than an export.
        if (!ResticRepository.IsAddress(from) && ShareOptions.Url(from) is { } share
            && (GivenText.Of(passwordFile) is null || ShareAddress.Parse(share)!.IsSmb || ShareAddress.Parse(from) is not null))
        {
            string? password = ShareOptions.Password(session, share, passwordFile);
            return new BackupOrigin(share) { SharePassword = password, PasswordFile = passwordFile };
        }

        if (GivenText.Of(passwordFile) is not { } file)
        {
            return ResticRepository.IsAddress(from) && !Path.Exists(from) ? throw NeedsPassword(ResticRepository.Check(from)) : new BackupOrigin(from);
        }

        bool isPath = !ResticRepository.IsAddress(from) && (Path.Exists(from) || !from.Contains(':', StringComparison.Ordinal));
        string address = ResticRepository.Check(isPath ? Path.GetFullPath(from) : from);
        return new BackupOrigin(address) { Repository = new ResticRepository(address, Secret(session, file)), PasswordFile = file };
    }

    public static ProblemException NeedsPassword(string address) =>
        ProblemException.Invalid($"the repository {address} needs {PasswordFlag}", null, "one line of this file has the password of the repository");

    /// <summary>Returns the value of <c>--to</c>.</summary>
    /// <exception cref="ProblemException">It names a repository.</exception>
    public static string Directory(string to) => ResticRepository.IsAddress(to) && !Path.Exists(to)
        ? throw ProblemException.Invalid($"--to needs a directory; {CopyFlag} copies its backups to a repository")
        : ShareOptions.Url(to) ?? Path.GetFullPath(to);

    /// <summary>Refuses a command line with a credential of a repository, before another error or a correction can repeat it.</summary>
    public static void RefuseCredentials(ParseResult parsed, IReadOnlyList<string> words)
    {
        bool isInvalid = UnknownWords.IsInvalid(parsed);
        bool takesRepository = parsed.CommandResult.Command.Options.Any(option => option.Name == PasswordFlag)
            || (isInvalid && words.Any(word => word.Split('=')[0] is PasswordFlag or CopyFlag or SharePassword.Flag));
        foreach (string value in words.Select(word => UnknownWords.IsOption(word) ? word.Split('=', 2)[^1] : word))
        {
            if ((takesRepository || isInvalid) && value.Contains('@', StringComparison.Ordinal))
            {
                _ = ShareAddress.Parse(value);
            }

            if (takesRepository || (isInvalid && ResticRepository.IsAddress(value)))
            {
                ResticRepository.RefuseCredential(value);
            }
        }

        if (takesRepository && words.Select(w => w.Split('=')[0]).FirstOrDefault(w => w is "--password" or "--share-password") is { } flag)
        {
            throw ProblemException.Invalid(
                $"a password is not accepted as an argument, which others could read; {flag}-file names a file with it");
        }
    }
}
