using System.Globalization;
using Kcore.Daemon.Hosting;
using Microsoft.Extensions.Logging;
using Serilog.Core;
using Serilog.Events;
using Serilog.Extensions.Logging;
using Serilog.Formatting.Display;

namespace Kcore.Daemon.Tests.Hosting;

public sealed class DaemonLogTests
{
    [Fact]
    public void An_id_is_printed_in_hexadecimal()
    {
        using var text = new StringWriter(CultureInfo.InvariantCulture);
        using Logger log = DaemonLog.Settings("info").WriteTo.Sink(new Lines(text)).CreateLogger();
        using var provider = new SerilogLoggerProvider(log);

        LoggerMessage.Define<UInt128>(LogLevel.Information, 1, "Founded cluster {Cluster:x32}")(provider.CreateLogger("test"), 0xabc, null);

        Assert.Equal("Founded cluster 00000000000000000000000000000abc", text.ToString());
    }

    private sealed class Lines(TextWriter output) : ILogEventSink
    {
        public void Emit(LogEvent logEvent) => new MessageTemplateTextFormatter("{Message:lj}", CultureInfo.InvariantCulture).Format(logEvent, output);
    }
}
