using System.Runtime.InteropServices;
using System.Text;
using Kcore.Client;
using Kcore.Ctl;
using Kcore.Ctl.Cni;
using Kcore.Ctl.Commands;
using Kcore.Ctl.Consoles;
using Kcore.Ctl.Containers;
using Kcore.Ctl.Docker;
using Kcore.Ctl.Output;
using Microsoft.Win32.SafeHandles;

if (!string.IsNullOrWhiteSpace(Environment.GetEnvironmentVariable("KCORE_PIN")))
{
    HostAuthorities.Hide();
}

var utf8 = new UTF8Encoding(encoderShouldEmitUTF8Identifier: false);
// Open the standard streams without Console.Out, which would load the terminal database and slow down the start.
// For pipes and terminals, use a FileStream. A console stream ignores EPIPE, so that `kctl events --follow | head` would never end.
// A console stream also switches the keypad mode of the terminal.
// For regular files, use the console stream. A FileStream keeps its own position, which is wrong if several commands append to the same file.
static Stream Open(int descriptor, Func<Stream> console)
{
    try
    {
        var stream = new FileStream(new SafeFileHandle(descriptor, ownsHandle: false), FileAccess.Write, bufferSize: 0);
        return stream.CanSeek ? console() : stream;
    }
    catch (UnauthorizedAccessException)
    {
        // The caller has closed the descriptor.
        return Stream.Null;
    }
}

var output = new StreamWriter(Open(1, Console.OpenStandardOutput), utf8, bufferSize: 16 * 1024);
using var error = new StreamWriter(Open(2, Console.OpenStandardError), utf8, bufferSize: 1024) { AutoFlush = true };
using var interrupted = new CancellationTokenSource();

// Handle the signals here, so that a waiting command can report whether its change was made.
void OnSignal(PosixSignalContext context)
{
    context.Cancel = true;
    interrupted.Cancel();
}

using PosixSignalRegistration interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, OnSignal);
using PosixSignalRegistration terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, OnSignal);

bool isColourful = string.IsNullOrEmpty(Environment.GetEnvironmentVariable("NO_COLOR")) && Environment.GetEnvironmentVariable("TERM") is not (null or "" or "dumb");
var surroundings = new Surroundings(
    Console.IsOutputRedirected ? output : new TerminalWriter(output, isColourful, RawTerminal.Columns),
    error,
    Environment.GetEnvironmentVariable,
    TimeProvider.System,
    pause => interrupted.Token.WaitHandle.WaitOne(pause),
    isColourful && !Console.IsErrorRedirected,
    !Console.IsErrorRedirected && Environment.GetEnvironmentVariable("TERM") is not (null or "" or "dumb"),
    Console.OpenStandardInput,
    interrupted.Token)
{
    IsOutputTerminal = !Console.IsOutputRedirected,
    IsInputTerminal = !Console.IsInputRedirected,
};

// Runtimes start plugins by their file name. .NET does not pass on the name under which a program was started.
return Path.GetFileName(File.ReadAllText("/proc/self/cmdline").Split('\0')[0]) switch
{
    // podman 5 passes the command as an argument. CNI passes it in a variable.
    CniPlugin.FileName => args.Length > 0 ? NetavarkPlugin.Run(surroundings, args) : CniPlugin.Run(surroundings),
    DockerPlugin.FileName => DockerPlugin.Run(surroundings),
    _ => (int)CommandLine.Run(args, surroundings),
};
