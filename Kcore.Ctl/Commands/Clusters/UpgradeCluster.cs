using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;
using Kcore.Ctl.Upgrades;

namespace Kcore.Ctl.Commands.Clusters;

/// <summary>The command <c>kctl cluster upgrade</c>.</summary>
internal static class UpgradeCluster
{
    public static Command Build(Func<ParseResult, Session> open)
    {
        var package = new Option<string[]>("--package")
        {
            Description = "the .deb file to install, once for each architecture (default: the newest version of the apt repository)",
            HelpName = "FILE",
        };
        var to = new Option<string?>("--to") { Description = "this version of the apt repository, which may be an older one", HelpName = "VERSION" };
        var reboot = new Option<bool>("--reboot") { Description = "afterwards, move the VMs off each host, reboot it, and move them back" };
        var flags = new RollingOptions();
        var command = new CommandWithExamples(
            "upgrade",
            "Install a version on all hosts, one after the other, by ssh. "
                + "A host on which it does not start goes back to its previous package. "
                + "The command stops at the first problem, and continues if you repeat it.",
            "kctl cluster upgrade",
            "kctl cluster upgrade --ssh-user admin",
            "kctl cluster upgrade --package out/kcore.deb --reboot --dry-run")
        {
            package, to, reboot, flags.RestartVms, flags.DryRun, flags.Timeout, flags.SshUser,
        };
        return command.Does(open, (parsed, session) =>
        {
            RollingSettings settings = flags.Read(parsed);
            ImmutableArray<string> files = [.. (parsed.GetValue(package) ?? []).Select(file => UserFiles.Expand(session, file))];
            string? version = GivenText.Of(parsed.GetValue(to))?.TrimStart('v');
            return !files.IsEmpty && version is not null
                ? throw CommandFailure.Invalid("--package and --to exclude each other", Remedy.Run("kctl help cluster upgrade"))
                : settings.RestartsVms && !parsed.GetValue(reboot)
                    ? throw CommandFailure.Invalid(
                        "--restart-vms needs --reboot", Remedy.Run("kctl help cluster upgrade"), "an upgrade alone interrupts no VM")
                    : Run(session, settings, files, version, parsed.GetValue(reboot));
        });
    }

    private static ExitCode Run(Session session, RollingSettings settings, ImmutableArray<string> files, string? version, bool reboots)
    {
        using var repository = new AptRepository(session.Surroundings);
        if (BrokenOwnHost(session) is { } facts)
        {
            Repair(session, settings, facts, !files.IsEmpty ? Read(session, files)
                : facts["hasRepository"] is not null ? [repository.Download(HostShell.Local(session.Surroundings), facts["architecture"] ?? "", version)]
                : throw CommandFailure.Invalid(
                    "--package is required, because this host has no daemon and no repository", Remedy.Run("kctl help cluster upgrade")));
            if (settings.IsDryRun)
            {
                return ExitCode.Done;
            }
        }

        using var change = new RollingChange(session, settings);
        if (version is not null && !DebianVersion.IsValid(version))
        {
            throw CommandFailure.Invalid($"--to {version} is not a version", Remedy.ListVersions);
        }

        ImmutableArray<DebianPackage> given = Read(session, files);
        ImmutableArray<UpgradeHost> hosts = change.Inspect();
        ImmutableArray<DebianPackage> packages = given.IsEmpty ? repository.Download(change.Hosts, hosts, version) : given;
        var plan = UpgradePlan.OfUpgrade(hosts, packages, change.ServingNode, reboots);
        string paths = string.Join(" --package ", files.Select(ShellWord.Of));
        Remedy next = files.IsEmpty
            ? Remedy.Run($"kctl cluster upgrade --to {plan.Version} --reboot --restart-vms")
            : Remedy.Run($"kctl cluster upgrade --package {paths} --reboot --restart-vms");
        return change.Perform(plan, hosts, obstacles => obstacles with { Remedy = settings.WithKeptFlags(next) });
    }

    private static ImmutableArray<DebianPackage> Read(Session session, ImmutableArray<string> files) =>
        [.. files.Select(file => DebianPackage.Read(file, session.Surroundings))];

    /// <returns>The facts of the host of kctl if it has the package but no daemon. Null otherwise.</returns>
    private static HostAnswer? BrokenOwnHost(Session session)
    {
        Surroundings around = session.Surroundings;
        try
        {
            _ = session.Client.GetVersion();
            return null;
        }
        catch (ProblemException failure) when (failure.Kind == FailureKind.Unreachable
            && RollingChange.IsOnNode(around) && Directory.Exists(Path.Combine(around.Etc, "kcore")))
        {
            return HostShell.Local(around).Ask(["facts"]) is { } facts && facts["node"] is null ? facts : null;
        }
    }

    /// <summary>Installs the package on the host of kctl, whose daemon is needed to learn of the other hosts.</summary>
    private static void Repair(Session session, RollingSettings settings, HostAnswer facts, ImmutableArray<DebianPackage> packages)
    {
        HostShell shell = HostShell.Local(session.Surroundings);
        DebianPackage package = UpgradePlan.PackageFor(facts["architecture"] ?? "", shell.Subject, packages);
        package.CheckCanReplace(shell.Subject, facts["version"] ?? "0", facts.Number("level") ?? 0);
        string step = Printable.Of($"install {package.Version} on this host, where kcored does not run, and then check the other hosts");
        session.Surroundings.Error.WriteLine(settings.IsDryRun ? $"would {step}" : $"first step: {step}");
        if (!settings.IsDryRun)
        {
            var installation = new Installation(shell, new UpgradeWait(session.Surroundings, settings.Timeout), _ => null);
            installation.Install(package, previous: null, withRecommended: false);
        }
    }
}
