using System.Globalization;
using Microsoft.Extensions.Logging;
using Serilog;
using Serilog.Core;
using Serilog.Events;
using Serilog.Extensions.Logging;
using Serilog.Formatting.Display;

namespace Kcore.Daemon.Hosting;

/// <summary>Writes structured lines to standard output, which systemd's journal or another supervisor collects.</summary>
internal sealed class DaemonLog : IDisposable
{
    // The journal adds time and unit to each line. On a terminal or in a file, the line itself must contain the time.
    private const string Template = "{Timestamp:yyyy-MM-ddTHH:mm:ss.ffffffzzz} {Level:u3} [{EventId}] {Message:lj}{NewLine}{Exception}";
    private const string JournalTemplate = "{Level:u3} [{EventId}] {Message:lj}{NewLine}{Exception}";

    private readonly Logger _logger;

    public DaemonLog(string level)
    {
        bool isJournal = JournalText.IsRead(Environment.GetEnvironmentVariable("JOURNAL_STREAM"), new FileInfo("/proc/self/fd/1").LinkTarget);
        var lines = new TextWithoutCredentials(
            new MessageTemplateTextFormatter(isJournal ? JournalTemplate : Template, CultureInfo.InvariantCulture));
        _logger = Settings(level).WriteTo.Console(isJournal ? new JournalText(lines) : lines).CreateLogger();
        Provider = new SerilogLoggerProvider(_logger);
        Factory = new SerilogLoggerFactory(_logger);
    }

    public ILoggerProvider Provider { get; }

    public ILoggerFactory Factory { get; }

    /// <summary>Returns the settings without an output. Ids count as numbers, because the library would otherwise ignore their format.</summary>
    public static LoggerConfiguration Settings(string level) => new LoggerConfiguration()
        .MinimumLevel.Is(Level(level))
        .MinimumLevel.Override("Microsoft", LogEventLevel.Warning)
        .Destructure.AsScalar<UInt128>()
        .Enrich.With<EventNumber>();

    /// <summary>Converts a level of the configuration to the library's: users write <c>info</c>, the library calls it <c>Information</c>.</summary>
    public static LogEventLevel Level(string word) => word.ToUpperInvariant() switch
    {
        "TRACE" or "VERBOSE" => LogEventLevel.Verbose,
        "DEBUG" => LogEventLevel.Debug,
        "INFO" or "INFORMATION" => LogEventLevel.Information,
        "WARN" or "WARNING" => LogEventLevel.Warning,
        "ERROR" => LogEventLevel.Error,
        _ => throw new ArgumentOutOfRangeException(nameof(word), word, "not a log level"),
    };

    public void Dispose()
    {
        Factory.Dispose();
        _logger.Dispose();
    }

    /// <summary>Reduces the event id to its number, because the message already says what the name says.</summary>
    private sealed class EventNumber : ILogEventEnricher
    {
        public void Enrich(LogEvent logEvent, ILogEventPropertyFactory propertyFactory)
        {
            if (logEvent.Properties.TryGetValue("EventId", out LogEventPropertyValue? value)
                && value is StructureValue { Properties: var parts }
                && parts.FirstOrDefault(p => p.Name == "Id") is { } id)
            {
                logEvent.AddOrUpdateProperty(new LogEventProperty("EventId", id.Value));
            }
        }
    }
}
