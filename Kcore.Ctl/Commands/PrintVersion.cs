using System.CommandLine;
using System.CommandLine.Invocation;
using Kcore.Transfers.Programs;

namespace Kcore.Ctl.Commands;

/// <summary><c>kctl --version</c>.</summary>
internal sealed class PrintVersion : SynchronousCommandLineAction
{
    public override int Invoke(ParseResult parseResult)
    {
        parseResult.InvocationConfiguration.Output.WriteLine(ProgramVersion.Current);
        return 0;
    }
}
