using System.Collections.Immutable;
using System.IO.Pipelines;
using Kcore.Client;
using Kcore.Contracts;

namespace Kcore.Ctl.Upgrades;

/// <summary>
/// Keeps two upgrades or reboots of a cluster apart. The lock is a file lock on each of the two hosts with the lowest ids, because one of them may reboot.
/// It needs no daemon, and ends with the process of kctl.
/// </summary>
internal sealed class UpgradeLock(Surroundings around, ClusterHosts hosts, ImmutableArray<NodeSummary> nodes) : IDisposable
{
    private readonly Dictionary<string, Holder> _holders = new(StringComparer.Ordinal);

    /// <summary>Takes the lock on those hosts on which it is not held, for example after their reboot.</summary>
    /// <exception cref="ProblemException">Another kctl has the lock, or a host cannot be reached.</exception>
    public void Take()
    {
        // Another kctl may be rebooting one of the hosts. Ask the other host too, so that the refusal names that kctl.
        NodeSummary? unreachable = null;
        foreach (NodeSummary node in nodes.OrderBy(n => n.Id, StringComparer.Ordinal).Take(2).Where(n => _holders.GetValueOrDefault(n.Id)?.HasEnded != false))
        {
            _holders.GetValueOrDefault(node.Id)?.Dispose();
            _holders[node.Id] = new Holder(hosts.ShellOf(node), around.Time);
            HostAnswer? answer = _holders[node.Id].ReadAnswer();
            around.Interrupted.ThrowIfCancellationRequested();
            if (answer is null)
            {
                unreachable ??= node;
            }
            else if (answer["locked"] is null)
            {
                throw new CommandFailure(new Problem(
                    ErrorCode.FailedPrecondition,
                    $"another upgrade or reboot of the cluster is running: {answer["owner"] ?? "it has just begun"}",
                    ["if the machine of that kctl has lost its connection, the lock ends within a minute"],
                    null));
            }
        }

        if (unreachable is not null)
        {
            throw hosts.Unreachable(unreachable);
        }
    }

    public void Dispose()
    {
        foreach (Holder holder in _holders.Values)
        {
            holder.Dispose();
        }
    }

    /// <summary>A shell that holds the lock of one host for as long as it gets lines.</summary>
    private sealed class Holder : IDisposable
    {
        /// <summary>A write is also the only way to notice that the shell has ended.</summary>
        private static readonly TimeSpan Heartbeat = TimeSpan.FromSeconds(1);

        private readonly Pipe _input = new(new PipeOptions(pauseWriterThreshold: 0)), _output = new();
        private readonly Lock _writing = new();
        private readonly ITimer _timer;
        private readonly Task _shell;
        private bool _isReleased;

        public Holder(HostShell shell, TimeProvider time)
        {
            _timer = time.CreateTimer(_ => Beat(), null, Heartbeat, Heartbeat);
            _shell = Task.Factory.StartNew(() => Run(shell), CancellationToken.None, TaskCreationOptions.LongRunning, TaskScheduler.Default);
        }

        public bool HasEnded => _shell.IsCompleted;

        /// <returns>Null if the shell has ended without an answer.</returns>
        public HostAnswer? ReadAnswer()
        {
            using var reader = new StreamReader(_output.Reader.AsStream(leaveOpen: true));
            while (reader.ReadLine() is { } line)
            {
                if (line.Split('=')[0] is "locked" or "owner")
                {
                    return new HostAnswer(line);
                }
            }

            _shell.GetAwaiter().GetResult();
            return null;
        }

        public void Dispose()
        {
            _timer.Dispose();
            lock (_writing)
            {
                _isReleased = true;
                _input.Writer.Complete();
            }

            _shell.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing).GetAwaiter().GetResult();
        }

        private void Run(HostShell shell)
        {
            using Stream input = _input.Reader.AsStream(), output = _output.Writer.AsStream();
            shell.Run(["lock", $"process {Environment.ProcessId} on {Environment.MachineName}"], input, output);
        }

        private void Beat()
        {
            lock (_writing)
            {
                if (!_isReleased)
                {
                    using Stream lines = _input.Writer.AsStream(leaveOpen: true);
                    lines.Write("\n"u8);
                }
            }
        }
    }
}
