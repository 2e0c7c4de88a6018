using System.Collections.Immutable;
using System.CommandLine;
using System.Globalization;
using System.Numerics;

namespace Kcore.TestKit;

/// <summary>The command line of a benchmark or a gate. Each call declares an option for System.CommandLine and returns its value.</summary>
public sealed class ProgramArguments
{
    private readonly RootCommand _command;
    private ParseResult? _parsed;

    private ProgramArguments(string description) => _command = new RootCommand(description);

    /// <summary>Returns the options. Ends the process after <c>--help</c>, or if the arguments are invalid.</summary>
    /// <param name="read">Runs twice: to declare the options, and to get their values.</param>
    /// <param name="usageCode">The exit code for invalid arguments.</param>
    public static T Read<T>(string[] arguments, string description, Func<ProgramArguments, T> read, int usageCode = 2)
    {
        var line = new ProgramArguments(description);
        read(line);
        line._parsed = line._command.Parse(arguments);
        if (line._parsed.Action is not null)
        {
            Environment.Exit(line._parsed.Invoke() == 0 ? 0 : usageCode);
        }

        return read(line);
    }

    public static Func<string, T> Between<T>(T least, T most)
        where T : INumber<T> => text => T.TryParse(text, CultureInfo.InvariantCulture, out T? value) && value >= least && value <= most
            ? value
            : throw new FormatException($"'{text}' is not a number from {least} to {most}");

    public static Func<string, string> OneOf(params string[] choices) =>
        text => choices.Contains(text) ? text : throw new FormatException($"'{text}' is not one of {string.Join(", ", choices)}");

    /// <summary>Whether a name contains one of the comma-separated words of a filter.</summary>
    public static bool Matches(string name, string filter) =>
        filter.Split(',', StringSplitOptions.RemoveEmptyEntries).Any(word => name.Contains(word, StringComparison.Ordinal));

    public bool Flag(string name, string help) => ValueOf(new Option<bool>(name) { Description = help, Arity = ArgumentArity.Zero });

    public string? Text(string name, string help) => Value(name, null, help, text => text);

    public int Number(string name, int fallback, string help, int least = 1, int most = int.MaxValue) =>
        Value(name, $"{fallback}", help, Between(least, most));

    /// <summary>Returns null if the option is missing.</summary>
    public T? Optional<T>(string name, string help, Func<string, T> parse)
        where T : struct => Value<T?>(name, null, help, text => parse(text));

    /// <summary>Reads values with commas between them.</summary>
    public ImmutableArray<T> List<T>(string name, string? fallback, string help, Func<string, T> parse) =>
        [.. Value(name, fallback, help, text => text.Split(',').Select(parse).ToArray()) ?? []];

    /// <summary>If the option is repeated, its last value counts. A user can so override the options that a script passes.</summary>
    /// <param name="fallback">The default, as a user would type it.</param>
    /// <param name="parse">Throws a <see cref="FormatException"/> for an invalid value.</param>
    public T? Value<T>(string name, string? fallback, string help, Func<string, T> parse)
    {
        var option = new Option<string[]>(name) { Description = fallback is null ? help : $"{help} [default: {fallback}]" };
        option.Validators.Add(result =>
        {
            try
            {
                _ = result.Tokens.Select(token => parse(token.Value)).ToList();
            }
            catch (FormatException e)
            {
                result.AddError($"{name}: {e.Message}");
            }
        });
        return (ValueOf(option)?.LastOrDefault() ?? fallback) is { } text ? parse(text) : default;
    }

    /// <summary>Reads the words that select parts of the program.</summary>
    public List<string> Parts(string help, params string[] choices)
    {
        var parts = new Argument<List<string>>("parts") { Description = help, HelpName = "parts" };
        if (_parsed is null)
        {
            _command.Add(parts.AcceptOnlyFromAmong(choices));
        }

        return _parsed?.GetValue<List<string>>(parts.Name) ?? [];
    }

    private T? ValueOf<T>(Option<T> option)
    {
        if (_parsed is null)
        {
            _command.Add(option);
            return default;
        }

        return _parsed.GetValue<T>(option.Name);
    }
}
