using System.CommandLine;
using Kcore.Contracts;

namespace Kcore.Ctl.Commands.Nodes;

/// <summary>The option <c>--site</c> of <c>kctl node install</c>.</summary>
internal static class SiteOption
{
    public const string File = "systemd/system/kcored.service.d/site.conf";

    public static Option<string?> Create() => new("--site")
    {
        Description = "the site of the host, such as an office (default: its subnet). --site '' restores the default",
        HelpName = "NAME",
    };

    /// <summary>Checks the name as the daemon does. It becomes part of a unit file, and of a command on another host.</summary>
    public static string? Checked(string? name) => name is null or "" || SiteName.IsValid(name)
        ? name
        : throw CommandFailure.Invalid($"--site needs {SiteName.Rule}", Remedy.Run("kctl node install --help"));

    /// <returns>Null if the file is to be removed.</returns>
    public static string? ContentOf(string name) => name is "" ? null : $"[Service]\nEnvironment=KCORE_NODE__SITE={name}\n";
}
