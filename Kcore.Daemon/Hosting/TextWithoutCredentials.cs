using System.Globalization;
using Kcore.Contracts;
using Serilog.Events;
using Serilog.Formatting;

namespace Kcore.Daemon.Hosting;

/// <summary>Removes the credentials of URLs from the log, also from exceptions and from the output of other programs.</summary>
internal sealed class TextWithoutCredentials(ITextFormatter lines) : ITextFormatter
{
    public void Format(LogEvent logEvent, TextWriter output)
    {
        using var text = new StringWriter(CultureInfo.InvariantCulture);
        lines.Format(logEvent, text);
        output.Write(ShownUrl.Of(text.ToString()));
    }
}
