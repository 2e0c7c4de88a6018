using System.Collections.Immutable;
using System.Globalization;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers.Formats;
using YamlDotNet.Core;
using YamlDotNet.RepresentationModel;

namespace Kcore.Transfers.Manifests;

/// <summary>
/// Reads the fields of one YAML mapping. The caller reads every field that it knows and then calls <see cref="End"/>, which rejects all others. Otherwise a
/// typo in a field name would silently drop a setting. Both <c>gateway_ip</c> and <c>gatewayIp</c> are accepted. A field with the value <c>null</c> counts as
/// missing, and a merge key (<c>&lt;&lt;: *base</c>) adds the fields of another mapping.
/// </summary>
internal sealed class Fields
{
    /// <summary>Longer values are not repeated in errors, because they can be the text of a private key.</summary>
    private const int ShownMax = 64;

    private const string ListOfWords = "[{0}]";

    private readonly string _source;
    private readonly string _path;
    private readonly YamlNode _node;
    private readonly Dictionary<string, YamlNode> _given = new(StringComparer.Ordinal);
    private readonly HashSet<string> _read = new(StringComparer.Ordinal);

    /// <summary>The names of the fields that the caller reads, with the form of their values. It is null if a word alone cannot be the value.</summary>
    private readonly Dictionary<string, string?> _known = new(StringComparer.Ordinal);

    /// <param name="source">Name of the file in error messages.</param>
    /// <param name="path">Path of this mapping inside the manifest. Empty for the manifest itself.</param>
    /// <exception cref="ProblemException">The node is not a mapping, or it contains a field twice.</exception>
    public Fields(string source, string path, YamlNode node)
    {
        (_source, _path, _node) = (source, path, node);
        if (node is not YamlMappingNode mapping)
        {
            throw Wrong($"{(path.Length == 0 ? "a manifest" : path)} must hold fields, each with its value");
        }

        Add(mapping, isMerged: false);
    }

    /// <summary>Returns the text of a field. Returns null if the field is missing or empty.</summary>
    public string? Text(string name, string? alias = null) => Take(name, alias) switch
    {
        null => null,
        YamlScalarNode scalar => scalar.Value,
        { } other => throw Failure(other, $"{At(name)} must be one value"),
    };

    /// <summary>Reads a text that can be removed. A field without a value is an empty text here.</summary>
    public string? RemovableText(string name) => Text(name) ?? (_given.ContainsKey(name) ? "" : null);

    /// <summary>Reads a mapping whose keys the user chooses. A field without a value is an empty mapping, and a missing value is empty.</summary>
    public ImmutableSortedDictionary<string, string>? Labels(string name) => Take(name, form: null) switch
    {
        null => _given.ContainsKey(name) ? LabelText.None : null,
        YamlMappingNode mapping => PairsOf(name, mapping),
        { } other => throw Failure(other, $"{At(name)} must hold keys with their values", null, $"for example: {name}: {{env: prod}}"),
    };

    public int? Number(string name) => Take(name) is { } node ? NumberOf(name, node) : null;

    /// <summary>Returns a size in bytes. The field contains a number or a size with a unit, such as <c>4G</c>.</summary>
    public long? Size(string name)
    {
        if (Text(name) is not { } text)
        {
            return null;
        }

        ByteSize.Reading size = ByteSize.Read(text, bareUnit: 1);
        return size.Bytes ?? throw WrongAt(name, size.Problem, Remedy.Declare($"{name}: \"{size.Better}\""));
    }

    public bool? Flag(string name) => Take(name) switch
    {
        null => null,
        YamlScalarNode { Value: { } text } when BooleanText.Parse(text) is { } value => value,
        { } other => throw Failure(
            other, $"{At(name)} must be true or false{(other is YamlScalarNode { Value: { } text } ? $", not '{text}'" : "")}",
            Remedy.Declare($"{name}: true")),
    };

    public ImmutableArray<string>? Texts(string name) => List(name, ListOfWords, node =>
        node is YamlScalarNode { Value: { Length: > 0 } text } ? text : throw Failure(node, $"{At(name)} must be a list of values"));

    /// <summary>
    /// Reads a list that restricts something. A field without a value is an empty list here. Otherwise removing the last entry would lift the restriction.
    /// </summary>
    public ImmutableArray<string>? Restriction(string name) => Texts(name) ?? (_given.ContainsKey(name) ? [] : null);

    /// <summary>Reads a text, or a list whose values are joined by commas. A field without a value is an empty text here.</summary>
    public string? JoinedTexts(string name) =>
        _given.GetValueOrDefault(name) is YamlSequenceNode ? string.Join(',', Texts(name) ?? []) : RemovableText(name);

    public ImmutableArray<int>? Numbers(string name) => List(name, ListOfWords, node => NumberOf(name, node));

    /// <summary>Reads a list of mappings. Rejects fields that <paramref name="read"/> does not read.</summary>
    public ImmutableArray<T>? Each<T>(string name, Func<Fields, T> read)
    {
        int index = 0;
        return List(name, form: null, node => Whole($"{At(name)}[{index++}]", node, read));
    }

    /// <summary>Reads an optional mapping. Rejects fields that <paramref name="read"/> does not read.</summary>
    public T? One<T>(string name, Func<Fields, T> read)
        where T : class => Take(name, form: null) is { } node ? Whole(At(name), node, read) : null;

    /// <exception cref="ProblemException">The field is missing or is not a mapping.</exception>
    public Fields Under(string name) => Take(name, form: null) is { } node ? new Fields(_source, At(name), node) : throw Wrong($"{At(name)} is required");

    /// <exception cref="ProblemException">The mapping contains fields that the caller did not read.</exception>
    public void End()
    {
        foreach ((string name, YamlNode value) in _given.Where(f => !_read.Contains(f.Key)))
        {
            string? near = WordDistance.Nearest(_known.Keys, name);
            string? text = near is not null && _known[near] is { } form && Word(value) is { } word ? string.Format(CultureInfo.InvariantCulture, form, word) : null;
            throw Failure(
                value,
                $"there is no field {At(name)}",
                near is null ? null : text is null ? Remedy.Declare($"{near}:") : Remedy.Declare($"{near}: {text}"),
                near is null ? [$"known here: {string.Join(", ", _known.Keys)}"] : []);
        }
    }

    /// <summary>Rejects a field that exists in other systems, and explains why. Error messages do not list it among the known fields.</summary>
    /// <param name="problem">The reason, worded as the end of a sentence that begins with the name of the field.</param>
    public void Refuse(string name, string problem, Remedy next, params ImmutableArray<string> details)
    {
        if (_given.ContainsKey(name))
        {
            throw WrongAt(name, problem, next, details);
        }
    }

    /// <summary>Rejects a field that people expect in this place, and shows the right one.</summary>
    /// <param name="field">Name of the right field.</param>
    /// <param name="form">Returns its value for the value that was given. Null if another field is meant.</param>
    public void Instead(string name, string field, Func<string, string?> form)
    {
        if (_given.GetValueOrDefault(name) is { } value && Word(value) is { } word && form(word) is { } better)
        {
            throw Failure(value, $"there is no field {At(name)}", Remedy.Declare($"{field}: {better}"));
        }
    }

    public ProblemException Wrong(string message, Remedy? next = null) => Failure(_node, message, next);

    /// <param name="problem">The problem, worded as the end of a sentence that begins with the name of the field.</param>
    /// <param name="next">The corrected line of the manifest, or a command that helps.</param>
    public ProblemException WrongAt(string name, string problem, Remedy? next = null, params ImmutableArray<string> details) =>
        Failure(Find(name), $"{At(name)} {problem}", next, details);

    /// <summary>Returns file, line and name of a field, for error messages that are created elsewhere.</summary>
    public string Place(string name) => $"{_source}:{Find(name).Start.Line}: {At(name)}";

    private ProblemException Failure(YamlNode at, string message, Remedy? next = null, params ImmutableArray<string> details) =>
        ProblemException.Invalid($"{_source}:{at.Start.Line}: {message}", next, details);

    private T Whole<T>(string path, YamlNode node, Func<Fields, T> read)
    {
        var fields = new Fields(_source, path, node);
        T item = read(fields);
        fields.End();
        return item;
    }

    private YamlNode Find(string name) => _given.GetValueOrDefault(name, _node);

    /// <param name="isMerged">True for the fields of a merge key. They do not replace those that are given already (yaml.org/type/merge.html).</param>
    private void Add(YamlMappingNode mapping, bool isMerged)
    {
        foreach ((YamlNode key, YamlNode value) in mapping.Children.Where(c => !IsMergeKey(c.Key)))
        {
            string name = Camel((key as YamlScalarNode)?.Value ?? throw Failure(key, "the name of a field must be a word"));
            if (!_given.TryAdd(name, value) && !isMerged)
            {
                throw Failure(key, $"{At(name)} is given twice");
            }
        }

        foreach (YamlNode merged in mapping.Children.Where(c => IsMergeKey(c.Key)).SelectMany(c => c.Value is YamlSequenceNode list ? list.Children : [c.Value]))
        {
            Add(merged as YamlMappingNode ?? throw Failure(merged, "<< must name fields to add, such as <<: *base"), isMerged: true);
        }
    }

    /// <summary>Unlike the names of fields, these keys stay as they are written.</summary>
    private ImmutableSortedDictionary<string, string> PairsOf(string name, YamlMappingNode mapping) => mapping.Children
        .OrderBy(pair => !IsMergeKey(pair.Key))
        .Aggregate(LabelText.None, (pairs, pair) => (pair.Key, pair.Value) switch
        {
            (var key, YamlMappingNode merged) when IsMergeKey(key) => pairs.SetItems(PairsOf(name, merged)),
            (YamlScalarNode { Value: { } key }, YamlScalarNode value) => pairs.SetItem(key, YamlReader.IsNull(value) ? "" : value.Value!),
            _ => throw Failure(pair.Key, $"{At(name)} must have one value for each key", null, $"for example: {name}: {{env: prod}}"),
        });

    private static bool IsMergeKey(YamlNode key) => key is YamlScalarNode { Style: ScalarStyle.Plain, Value: "<<" };

    /// <summary>Returns a value that can be part of a suggestion.</summary>
    private static string? Word(YamlNode value) => value is YamlScalarNode { Value: { Length: > 0 and <= ShownMax } text } ? text : null;

    /// <summary>Returns null if the field is missing, empty or <c>null</c>.</summary>
    /// <param name="form">The form of the value. Null if it is more than a word.</param>
    private YamlNode? Take(string name, string? alias = null, string? form = "{0}")
    {
        _known[name] = form;
        _read.Add(name);
        YamlNode? node = _given.GetValueOrDefault(name);
        if (alias is not null && _read.Add(alias) && _given.TryGetValue(alias, out YamlNode? other))
        {
            node = node is null ? other : throw Failure(other, $"{At(name)} is given twice, once as {alias}");
        }

        return YamlReader.IsNull(node) ? null : node;
    }

    private ImmutableArray<T>? List<T>(string name, string? form, Func<YamlNode, T> read) => Take(name, form: form) switch
    {
        null => null,
        YamlSequenceNode list => [.. list.Children.Select(read)],
        { } other => throw Failure(other, $"{At(name)} must be a list"),
    };

    private int NumberOf(string name, YamlNode node) =>
        node is YamlScalarNode scalar && int.TryParse(scalar.Value, NumberStyles.AllowLeadingSign, CultureInfo.InvariantCulture, out int number)
            ? number
            : throw Failure(node, $"{At(name)} must be a whole number");

    private string At(string name) => _path.Length == 0 ? name : $"{_path}.{name}";

    private static string Camel(string name) =>
        string.Concat(name.Split('_').Select((word, i) => i == 0 || word.Length == 0 ? word : char.ToUpperInvariant(word[0]) + word[1..]));
}
