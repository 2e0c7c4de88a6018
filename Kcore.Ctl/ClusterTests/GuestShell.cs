using System.Security.Cryptography;
using System.Text;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers;

namespace Kcore.Ctl.ClusterTests;

/// <summary>Runs commands in a test VM, through a shell of root on its serial console. This works without a network.</summary>
internal sealed class GuestShell(TransferContext context, string vm)
{
    /// <summary>Makes cloud-init open that shell. Only users who may open the console of the VM can reach it.</summary>
    public const string UserData = """
        #!/bin/sh
        unit=/etc/systemd/system/serial-getty@.service.d
        mkdir -p $unit
        printf '[Service]\nExecStart=\nExecStart=-/sbin/agetty --autologin root --noclear %%I vt220\n' > $unit/test.conf
        systemctl daemon-reload
        systemctl restart --no-block 'serial-getty@*.service'

        """;

    /// <summary>The output of a command is a few lines, so more text comes from something else.</summary>
    private const int KeptCharacters = 64 * 1024;

    private static readonly TimeSpan CommandLimit = TimeSpan.FromMinutes(2), ProbeLimit = TimeSpan.FromSeconds(5);

    /// <summary>Text that is typed before the shell exists is lost, so the caller must repeat this until it returns true.</summary>
    public bool Answers() => TryRun("true", ProbeLimit) is not null;

    /// <param name="script">One line for sh.</param>
    /// <exception cref="ProblemException">The shell does not answer.</exception>
    public string Run(string script) => TryRun(script, CommandLimit)
        ?? throw new CommandFailure(new Problem(ErrorCode.Unavailable, $"VM '{vm}' no longer answers on its serial console", [], null));

    private string? TryRun(string script, TimeSpan limit)
    {
        string id = RandomNumberGenerator.GetHexString(8, lowercase: true);
        string? output = null;
        context.Client.OpenConsole(vm, console =>
        {
            // The quotes keep the echo of this line from containing the marks.
            console.Write(Encoding.ASCII.GetBytes($"\necho begin''{id}; {script}; echo end''{id}\n"));
            output = ReadBetween(console, $"begin{id}", $"end{id}", limit);
        });
        return output;
    }

    private string? ReadBetween(ApiStream console, string begin, string end, TimeSpan limit)
    {
        using var timeout = new CancellationTokenSource(limit, context.Time);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, context.Token);
        byte[] piece = new byte[4096];
        string text = "";
        try
        {
            while (!text.Contains(end, StringComparison.Ordinal))
            {
                int read = console.ReadAsync(piece, either.Token).AsTask().GetAwaiter().GetResult();
                if (read == 0)
                {
                    return null;
                }

                text = text[Math.Max(0, text.Length - KeptCharacters)..] + Encoding.ASCII.GetString(piece, 0, read);
            }
        }
        catch (OperationCanceledException) when (!context.Token.IsCancellationRequested)
        {
            return null;
        }

        return text.Split(end)[0].Split(begin)[^1];
    }
}
