using System.Text;
using Kcore.Transfers;

namespace Kcore.Ctl.Output;

/// <summary>Passes text on in the turn of its work.</summary>
internal sealed class TurnWriter(TextWriter target, OutputTurn turn) : TextWriter
{
    public override Encoding Encoding => target.Encoding;

    public override void Write(char value) => turn.Write(() => target.Write(value));

    public override void Write(string? value) => turn.Write(() => target.Write(value));

    public override void WriteLine(string? value) => turn.Write(() => target.WriteLine(value));

    public override void Flush() => turn.Write(target.Flush);
}
