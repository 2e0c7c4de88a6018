using System.Collections.Immutable;

namespace Kcore.MutationGate;

/// <summary>One textual change of a source file.</summary>
/// <param name="Find">Text that occurs exactly once in the sources of the project.</param>
/// <param name="Replace">The new text. If it is empty, the old text is removed.</param>
internal sealed record Edit(string Find, string Replace)
{
    /// <summary>Returns the path and the new text of the one file that the edit changes.</summary>
    /// <exception cref="MutationException">The text does not occur exactly once.</exception>
    public (string Path, string Text) ApplyTo(IReadOnlyDictionary<string, string> sources)
    {
        KeyValuePair<string, string>[] places = [.. sources.Where(source => source.Value.Contains(Find, StringComparison.Ordinal))];
        string shown = Find.Split('\n')[0].Trim();
        if (places is not [var (path, text)])
        {
            throw new MutationException(places.Length == 0 ? $"No file of the project has: {shown}" : $"{places.Length} files have: {shown}");
        }

        return text.IndexOf(Find, StringComparison.Ordinal) == text.LastIndexOf(Find, StringComparison.Ordinal)
            ? (path, text.Replace(Find, Replace, StringComparison.Ordinal))
            : throw new MutationException($"{Path.GetFileName(path)} has this more than once: {shown}");
    }
}

/// <summary>
/// A planted bug, read from a file:
/// <code>
/// stands-for: an entry is acknowledged before it is durable
/// project: Kcore.Raft
/// --- find
/// SendWhenDurable(reply)
/// --- replace
/// SendNow(reply)
/// </code>
/// Further pairs of find and replace may follow. They are applied in order. An optional line <c>suites:</c> names the
/// test projects to run, if the other suites of the folder cannot detect the bug. <c>by-default: no</c> excludes the
/// mutation from runs without a filter. These runs have only minutes, so they try only bugs that break an invariant or
/// repeat a famous bug. A line <c>first-try: NAME=VALUE …</c> gives the suites other environment variables for a quick attempt,
/// such as the one seed that is known to find the bug. If it fails to, the usual run follows.
/// </summary>
/// <param name="Group">The folder of the file, which determines the suites.</param>
/// <param name="Name">The name of the file.</param>
/// <param name="StandsFor">The famous bug or the invariant it breaks.</param>
/// <param name="Project">The project whose source is changed.</param>
/// <param name="Suites">Test projects to run. If empty, all suites of the folder run.</param>
/// <param name="IsByDefault">Whether runs without a filter try it.</param>
internal sealed record Mutation(
    string Group,
    string Name,
    string StandsFor,
    string Project,
    ImmutableArray<string> Suites,
    bool IsByDefault,
    ImmutableArray<Edit> Edits)
{
    public const string Extension = ".mutation";

    private const string FindMark = "--- find";
    private const string ReplaceMark = "--- replace";

    /// <summary>The environment variables of the line <c>first-try:</c>.</summary>
    public ImmutableDictionary<string, string> FirstTry { get; private init; } = ImmutableDictionary<string, string>.Empty;

    public string FullName => $"{Group}/{Name}";

    /// <exception cref="InvalidDataException">The file does not follow the format.</exception>
    public static Mutation Read(string path)
    {
        string[] lines = File.ReadAllLines(path);
        string? standsFor = null, project = null;
        ImmutableArray<string> suites = [];
        bool isByDefault = true;
        ImmutableDictionary<string, string> firstTry = ImmutableDictionary<string, string>.Empty;
        List<Edit> edits = [];
        int at = 0;
        for (; at < lines.Length && lines[at] != FindMark; at++)
        {
            (string key, string value) = lines[at].Split(':', 2) is [var k, var v] ? (k.Trim(), v.Trim()) : (lines[at].Trim(), "");
            switch (key)
            {
                case "stands-for":
                    standsFor = value;
                    break;
                case "project":
                    project = value;
                    break;
                case "suites":
                    suites = [.. value.Split(' ', StringSplitOptions.RemoveEmptyEntries)];
                    break;
                case "by-default" when value == "no":
                    isByDefault = false;
                    break;
                case "first-try":
                    firstTry = value.Split(' ').Select(word => word.Split('=', 2)).ToImmutableDictionary(pair => pair[0], pair => pair[1]);
                    break;
                case "":
                    break;
                default:
                    throw new InvalidDataException($"{path}: '{lines[at]}' is no line of the format.");
            }
        }

        while (at < lines.Length)
        {
            string find = Block(lines, ref at, FindMark);
            edits.Add(new Edit(find, Block(lines, ref at, ReplaceMark)));
            if (find.Length == 0)
            {
                throw new InvalidDataException($"{path}: nothing to find.");
            }
        }

        return string.IsNullOrEmpty(standsFor) || string.IsNullOrEmpty(project) || edits.Count == 0
            ? throw new InvalidDataException($"{path}: stands-for, project and one pair of find and replace are needed.")
            : new Mutation(
                Path.GetFileName(Path.GetDirectoryName(path)!),
                Path.GetFileNameWithoutExtension(path),
                standsFor,
                project,
                suites,
                isByDefault,
                [.. edits])
            {
                FirstTry = firstTry,
            };
    }

    private static string Block(string[] lines, ref int at, string mark)
    {
        if (at >= lines.Length || lines[at] != mark)
        {
            throw new InvalidDataException($"line {at + 1}: '{mark}' expected.");
        }

        int start = ++at;
        while (at < lines.Length && lines[at] is not (FindMark or ReplaceMark))
        {
            at++;
        }

        return string.Join('\n', lines[start..at]);
    }
}
