using System.Diagnostics;
using Kcore.Transfers.Programs;

namespace Kcore.Ctl.ClusterTests;

/// <summary>
/// A process that runs a command if kctl ends without <see cref="Dismiss"/>, as after SIGKILL. It has a session of its own, so that it
/// also outlives the terminal.
/// </summary>
internal sealed class CleanUpGuard : IDisposable
{
    private const string Script = "exec >/dev/null 2>&1; read -r _ || exec \"$@\"";

    private readonly Process _process;

    public CleanUpGuard(IEnumerable<string> command)
    {
        var start = new ProcessStartInfo("setsid", ["sh", "-c", Script, "sh", .. command])
        {
            UseShellExecute = false,
            RedirectStandardInput = true,
        };
        _process = ProgramPath.Start(start);
    }

    public void Dismiss()
    {
        try
        {
            _process.StandardInput.WriteLine();
            _process.StandardInput.Close();
        }
        catch (IOException)
        {
            // Somebody has ended the process.
        }
    }

    public void Dispose() => _process.Dispose();
}
