using System.CommandLine;
using System.Net;
using System.Text;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Clusters;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;
using Kcore.Ctl.Upgrades;

namespace Kcore.Ctl.Commands.Nodes;

/// <summary>
/// <c>kctl node install</c>: configures a host that has the package, and makes it a member of a cluster. With <c>--ssh</c>, it installs the package on another
/// host and runs the same command there.
/// </summary>
internal static class InstallNode
{
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(60), Interval = TimeSpan.FromMilliseconds(200);

    private const string JoinFile = "systemd/system/kcored.service.d/join.conf", WitnessFile = "systemd/system/kcored.service.d/witness.conf";

    /// <param name="IsWitness">Null keeps the role of the node.</param>
    private sealed record Settings(string? Hosts, bool DisableVxlan, bool? IsWitness, string? Site = null);

    public static Command Build(Func<ParseResult, Session> open)
    {
        var token = new Option<string?>("--token") { Description = "the output of kctl cluster token on a member; - reads it from standard input", HelpName = "TOKEN" };
        var join = new Option<string?>("--join") { Description = "addresses of cluster members, if multicast does not reach them: HOST[:PORT][,...]", HelpName = "HOSTS" };
        var disableVxlan = new Option<bool>("--disable-vxlan") { Description = "do not use vxlan networks on this host" };
        var witness = new Option<bool>("--witness")
        {
            Description = "the host takes no guests, and only votes, so that two servers can offer high availability. "
                + "--witness=false makes it an ordinary node",
        };
        Option<string?> site = SiteOption.Create();
        var ssh = new Option<string?>("--ssh")
        {
            Description = "install another host, as root or as a user with sudo, and let it join the cluster of this one",
            HelpName = "USER@HOST",
        };
        var package = new Option<string?>("--package")
        {
            Description = "with --ssh: the .deb file to install (default: the version of the cluster, from the apt repository of this host)",
            HelpName = "FILE",
        };
        var command = new CommandWithExamples(
            "install",
            "Add this host, or another one by ssh, to a cluster.",
            "kctl node install --ssh root@node-b --package out/kcore.deb",
            "kctl node install --token kcore2-aaaaaab4xq --join 192.0.2.11",
            "kctl node install --ssh admin@node-c --witness") { token, join, disableVxlan, witness, site, ssh, package };
        return command.Does(open, (parsed, session) =>
        {
            string? hosts = ReadHosts(parsed.GetValue(join));
            bool? isWitness = parsed.GetResult(witness) is { Implicit: false } ? parsed.GetValue(witness) : null;
            var settings = new Settings(hosts, parsed.GetValue(disableVxlan), isWitness, SiteOption.Checked(parsed.GetValue(site)));
            if (parsed.GetValue(ssh)?.Trim() is not { } target)
            {
                return parsed.GetValue(package) is not { } own
                    ? Here(session, parsed.GetValue(token), settings)
                    : throw CommandFailure.Invalid(
                        "--package is for another host", Remedy.Run($"apt-get install {CommandText.Quoted(Path.GetFullPath(own))}"),
                        "--ssh names the other host");
            }

            if (target.Length == 0 || target[0] == '-')
            {
                throw CommandFailure.Invalid("--ssh needs a host", parsed.HelpCommand());
            }

            return There(session, target, parsed.GetValue(package), settings);
        });
    }

    /// <summary>Checks the value of <c>--join</c> as the daemon does.</summary>
    private static string? ReadHosts(string? text)
    {
        if (text is null)
        {
            return null;
        }

        Remedy help = Remedy.Run("kctl node install --help");
        try
        {
            string hosts = Seeds.Normalize(text);
            return hosts.Length > 0 ? hosts : throw CommandFailure.Invalid("--join needs a host", help);
        }
        catch (FormatException e)
        {
            throw CommandFailure.Invalid($"--join: {e.Message}", help);
        }
    }

    private static ExitCode Here(Session session, string? token, Settings settings)
    {
        string? given = token is null ? null : JoinTokenText.Read(session.Surroundings, [token]);
        Configure(session.Surroundings, settings);
        if (settings.IsWitness is { } isWitness)
        {
            CheckRole(session, isWitness);
        }

        ChangeReceipt? joined = null;
        if (given is not null)
        {
            // A node that is about to found a cluster needs that before it can change to another one.
            Await(session, status => status is { Phase: "founding", JoinRefusal: null } ? "this node is founding" : null);
            Reply<ChangeReceipt> reply = session.Client.JoinCluster(new JoinClusterRequest { Token = given });
            joined = reply.Value;
        }

        Reply<StatusReport> body = AwaitMembership(session, joined);
        session.Print(
            body,
            (output, status) =>
            {
                string role = IsWitness(status) ? "a witness " : "";
                output.WriteLine(Printable.Of($"node {status.Node} is {role}in cluster {status.ClusterId}, with {Others(status)}"));
                if (status.Mesh is { State: MeshInfo.On })
                {
                    string verb = status.Mesh.ChangedForNode == true ? "has changed to the mesh for this node" : "uses the mesh";
                    output.WriteLine($"the cluster {verb}: nodes reach each other through WireGuard at UDP port {status.Mesh.Port}");
                }
            },
            status => status.Node);
        return ExitCode.Done;
    }

    private static void Configure(Surroundings around, Settings settings)
    {
        var files = new Dictionary<string, string?>(StringComparer.Ordinal);
        if (settings.DisableVxlan)
        {
            files["kcore/disable-vxlan"] = "";
        }

        if (settings.Hosts is not null)
        {
            files[JoinFile] = $"[Service]\nEnvironment=KCORE_CLUSTER__JOIN={settings.Hosts}\n";
        }

        if (settings.IsWitness is not null)
        {
            files[WitnessFile] = settings.IsWitness.Value ? "[Service]\nEnvironment=KCORE_NODE__WITNESS=true\n" : null;
        }

        if (settings.Site is not null)
        {
            files[SiteOption.File] = SiteOption.ContentOf(settings.Site);
        }

        DaemonFiles.Apply(around, files);
    }

    /// <exception cref="ProblemException">The daemon has not taken the role.</exception>
    private static void CheckRole(Session session, bool isWitness)
    {
        // A member lists itself a moment after its start.
        Reply<StatusReport> body = Await(session, s => s.Phase == "member" && s.Members.OrEmpty().IsEmpty ? "kcored is starting" : null);
        StatusReport status = body.Value;
        if (isWitness && status.Findings?.FirstOrDefault(f => f is { Check: FindingInfo.WitnessCheck } && f.Node == status.Node) is { } refusal)
        {
            // Otherwise, the node would become a witness at some later start.
            Configure(session.Surroundings, new Settings(Hosts: null, DisableVxlan: false, IsWitness: false));
            throw new CommandFailure(new Problem(
                ErrorCode.FailedPrecondition,
                refusal.Text,
                ["a drain moves VMs and replicas to other nodes", "NICs have to be detached, and containers stopped"],
                Remedy.MigrateAway(status.Node)));
        }

        if (!isWitness && IsWitness(status))
        {
            throw new CommandFailure(new Problem(
                ErrorCode.FailedPrecondition,
                $"node {status.Node} is still a witness",
                ["remove the setting node.witness from /etc/kcore/kcored.yaml or from the service, and restart kcored"],
                Remedy.Run("systemctl cat kcored")));
        }
    }

    private static bool IsWitness(StatusReport status) => status.Members.OrEmpty().Any(m => m.Id == status.NodeId && m.Witness == true);

    /// <exception cref="CommandFailure">The node was refused for a reason that does not end by itself.</exception>
    private static Reply<StatusReport> AwaitMembership(Session session, ChangeReceipt? joined)
    {
        StatusReport? first = null;
        return Await(session, status =>
        {
            JoinRefusalInfo? refusal = status.JoinRefusal;
            if (refusal is not null && JoinReasons.EndsToken(refusal.Reason))
            {
                return joined is null ? Missing(status with { JoinRefusal = null }, joined) : throw Refused(refusal, []);
            }

            // A refusal in the first status may be older than the user's repair, so only a later attempt counts.
            first ??= status;
            if (refusal is null || refusal.Reason == JoinReasons.Other || refusal.At == first.JoinRefusal?.At)
            {
                return Missing(status, joined);
            }

            throw Refused(refusal, ["kcored keeps asking, and joins by itself when the cause is gone"]);
        });
    }

    private static CommandFailure Refused(JoinRefusalInfo refusal, string[] details)
    {
        string message = $"this host cannot join through node {refusal.Member}: {refusal.Text}";
        var problem = new Problem(ErrorCode.FailedPrecondition, message, [.. details], Remedy.ShowStatus);
        return new CommandFailure(problem with { Reason = refusal.Reason });
    }

    /// <summary>Returns why the node is not a member yet, or null.</summary>
    /// <param name="joined">The answer to the token, if there was one.</param>
    private static string? Missing(StatusReport status, ChangeReceipt? joined)
    {
        if (joined is null && status.Phase is "left" or "removed")
        {
            throw new CommandFailure(new Problem(
                ErrorCode.FailedPrecondition, $"node {status.Node} is out of its cluster",
                ["with --token, it joins again; after a reset, it begins a new cluster"], Remedy.Run("kctl node reset")));
        }

        if (status.JoinRefusal is not null)
        {
            return $"node {status.JoinRefusal.Member} answers: {status.JoinRefusal.Text}";
        }

        if (status.Phase != "member" || (joined is not null && status.ClusterId != joined.Name))
        {
            return joined is null
                ? $"node {status.Node} looks for a cluster"
                : $"node {status.Node} looks for cluster {joined.Name}{string.Concat(joined.Warnings?.Select(text => $": {text}") ?? [])}";
        }

        // The list of members arrives a moment after the node has joined.
        return joined is { Verb: "joining" } && status.Members.OrEmpty().All(m => m.Id == status.NodeId)
            ? $"node {status.Node} knows no other member yet"
            : null;
    }

    private static ExitCode There(Session session, string target, string? package, Settings settings)
    {
        Surroundings around = session.Surroundings;
        StatusReport status = session.Client.GetStatus().Value;

        // Nobody outside reaches an address in the mesh, but the token then names members.
        string? own =
            status.Mesh is { State: MeshInfo.On } ? null : status.Members.OrEmpty().FirstOrDefault(m => m.Id == status.NodeId)?.Address;
        string? hosts = settings.Hosts ?? (own == IPAddress.Loopback.ToString() ? null : own);

        // A witness does not get the recommended programs for VMs and tunnels.
        string[] aptOptions = settings.IsWitness == true ? ["--no-install-recommends"] : [];
        var sudo = new SudoLogins(around, prompt => PasswordOption.Ask(around, prompt));
        var shell = new HostShell(around, target, (target, sudo));
        using Stream? file = package is null ? null : DebianPackage.Open(package);
        CheckName(shell, status);
        if (file is not null)
        {
            shell.Do("the installation", ["install", .. aptOptions], file);
        }
        else
        {
            Subscribe(session, shell, aptOptions);
        }

        SshInvitation.Send(session, target);
        string token = session.Client.GetJoinToken(ttlSeconds: (long)TimeSpan.FromHours(1).TotalSeconds, uses: 1).Value.Token;

        using var tokenLine = new MemoryStream(Encoding.ASCII.GetBytes(token + "\n"));
        shell.Do("the join", ["join", .. JoinOptions(session, settings with { Hosts = hosts })], tokenLine);
        return ExitCode.Done;
    }

    /// <summary>Returns the flags that pass the settings on to the kctl of another host.</summary>
    private static List<string> JoinOptions(Session session, Settings settings)
    {
        List<string> options = [];
        if (settings.Hosts is not null)
        {
            options.AddRange("--join", settings.Hosts);
        }

        if (settings.DisableVxlan)
        {
            options.Add("--disable-vxlan");
        }

        if (settings.IsWitness is not null)
        {
            options.Add(settings.IsWitness.Value ? "--witness" : "--witness=false");
        }

        if (settings.Site is not null)
        {
            options.AddRange("--site", settings.Site);
        }

        if (!session.IsText)
        {
            options.AddRange("-o", session.Format.ToString().ToLowerInvariant());
        }

        return options;
    }

    /// <summary>Refuses a host whose name is taken, before apt runs. If the name is not known yet, the join checks it.</summary>
    private static void CheckName(HostShell shell, StatusReport cluster)
    {
        HostAnswer? host = shell.Ask(["identity"], isQuiet: true);
        MemberLine? holder = cluster.Members.OrEmpty().FirstOrDefault(m => m.Name == host?["name"] && m.Status != "left");
        if (holder is null || holder.Id == host?["node"])
        {
            return;
        }

        string[] replacing = holder.Status == "dead" ? [$"if the host replaces that node for good: kctl node remove {holder.Name}"] : [];
        var problem = new Problem(
            ErrorCode.FailedPrecondition,
            $"{shell.Subject} cannot join: the name '{holder.Name}' belongs to a node at {holder.Address}, which is {holder.Status}",
            ["nothing was installed", "a further node needs another host name", .. replacing],
            Remedy.ShowNode(holder.Name));
        throw new CommandFailure(problem with { Reason = JoinReasons.NameTaken });
    }

    /// <summary>Gives a host the apt repository of this one, and the highest version of the cluster, because a lower one may not be admitted.</summary>
    private static void Subscribe(Session session, HostShell shell, string[] aptOptions)
    {
        string version = session.Client.Nodes().Select(n => n.Version).Max(DebianVersion.Order) ?? session.Client.GetVersion().Value.Version;
        using var repository = new MemoryStream();
        HostShell.Local(session.Surroundings).Do("reading the apt source", ["repository"], output: repository);
        repository.Position = 0;
        int code = shell.Run(["subscribe", version, .. aptOptions], repository);
        if (code is not (0 or HostShell.Disconnected))
        {
            throw new CommandFailure(new Problem(
                ErrorCode.FailedPrecondition,
                $"apt on {shell.Subject} cannot install version {version}, which the cluster runs; its output is above",
                [.. repository.Length > 0 ? [] : (string[])["this host has no apt repository of Kcore to pass on"], "--package installs a file instead"],
                Remedy.Run("kctl help node install")));
        }

        shell.Check("the installation", code);
    }

    /// <summary>Waits until the status of the local node meets a condition, and returns it.</summary>
    /// <param name="missing">Returns what is missing, or null.</param>
    private static Reply<StatusReport> Await(Session session, Func<StatusReport, string?> missing)
    {
        Surroundings around = session.Surroundings;
        long start = around.Time.GetTimestamp();
        while (true)
        {
            string? obstacle;
            try
            {
                Reply<StatusReport> body = session.Client.GetStatus();
                if ((obstacle = missing(body.Value)) is null)
                {
                    return body;
                }
            }
            catch (ProblemException failure) when (failure.ExitCode == ExitCode.NotReachable && around.Time.GetElapsedTime(start) < Timeout)
            {
                // The daemon restarts.
                obstacle = failure.Problem.Message;
            }

            if (around.Time.GetElapsedTime(start) >= Timeout || around.Interrupted.IsCancellationRequested)
            {
                throw new CommandFailure(
                    new Problem(
                        ErrorCode.Unavailable,
                        $"this host is not a member after {around.Time.GetElapsedTime(start).TotalSeconds:0} s: {obstacle}", [],
                        Remedy.RunChecks),
                    around.Interrupted.IsCancellationRequested ? ExitCode.Interrupted : ExitCode.TimedOut);
            }

            around.Pause(Interval);
        }
    }

    private static string Others(StatusReport status) =>
        string.Join(", ", status.Members.OrEmpty().Where(m => m.Id != status.NodeId && m.Status == "alive").Select(m => m.Name)) is { Length: > 0 } names ? names : "no other node yet";
}
