using System.Collections.Immutable;
using Kcore.Transfers.Formats;
using YamlDotNet.RepresentationModel;

namespace Kcore.Daemon.Vms.Images;

/// <summary>An alias: where an image is published, and how its download is verified.</summary>
/// <param name="Checksums">URL of a checksum file that the publisher updates together with the image. Null if <paramref name="Digest"/> is given.</param>
/// <param name="Digest">Fixed digest, for a URL whose content never changes.</param>
internal sealed record CatalogueImage(string Name, Uri Url, Uri? Checksums, ImageDigest? Digest);

/// <summary>
/// Parses a file of the image catalogue: <c>images: { ALIAS: { ARCHITECTURE: { url: …, checksums: … } } }</c>. The architecture may be omitted if the image
/// suits every host that has the file.
/// </summary>
internal static class CatalogueFile
{
    public const int MaxBytes = 256 * 1024;

    private const int NameMax = 63;
    private const int DepthMax = 16;

    private static readonly string[] Architectures = ["amd64", "arm64"];

    /// <returns>The aliases that have an image for the architecture.</returns>
    /// <exception cref="FormatException">The file is not a valid catalogue. The message states where.</exception>
    public static ImmutableArray<CatalogueImage> Read(byte[] content, string architecture)
    {
        ImmutableArray<CatalogueImage>.Builder images = ImmutableArray.CreateBuilder<CatalogueImage>();
        foreach (YamlDocument document in YamlReader.Load(TextDecoder.Decode(content), DepthMax))
        {
            if (YamlReader.IsNull(document.RootNode))
            {
                continue;
            }

            foreach ((string key, YamlNode aliases) in Fields(document.RootNode, "the file"))
            {
                if (key != "images")
                {
                    throw new FormatException($"unknown key '{key}'; known: images");
                }

                // Accept "images:" without content, which remains after the last alias was commented out.
                if (YamlReader.IsNull(aliases))
                {
                    continue;
                }

                foreach ((string name, YamlNode body) in Fields(aliases, "images"))
                {
                    if (ReadAlias(CheckName(name), body, architecture) is { } image)
                    {
                        images.Add(image);
                    }
                }
            }
        }

        return images.ToImmutable();
    }

    private static CatalogueImage? ReadAlias(string name, YamlNode body, string architecture)
    {
        Dictionary<string, YamlNode> fields = Fields(body, name);
        if (!fields.Keys.Any(Architectures.Contains))
        {
            return ReadImage(name, name, fields);
        }

        if (fields.Keys.FirstOrDefault(k => !Architectures.Contains(k)) is { } unknown)
        {
            throw new FormatException($"{name}: unknown architecture '{unknown}'; known: {string.Join(", ", Architectures)}");
        }

        // Parse the images of all architectures, so that every host reports a mistake.
        CatalogueImage? own = null;
        foreach ((string key, YamlNode image) in fields)
        {
            string place = $"{name}.{key}";
            CatalogueImage read = ReadImage(name, place, Fields(image, place));
            own = key == architecture ? read : own;
        }

        return own;
    }

    private static CatalogueImage ReadImage(string name, string place, Dictionary<string, YamlNode> fields)
    {
        if (fields.Keys.FirstOrDefault(k => k is not ("url" or "checksums" or "digest")) is { } unknown)
        {
            throw new FormatException($"{place}: unknown key '{unknown}'; known: url, checksums, digest");
        }

        Uri url = Address(fields, place, "url") ?? throw new FormatException($"{place}: url is missing");
        Uri? checksums = Address(fields, place, "checksums");
        string? text = Text(fields, place, "digest");
        ImageDigest? digest = text is null
            ? null
            : ImageDigest.TryParse(text) ?? throw new FormatException($"{place}.digest: 64 (SHA-256) or 128 (SHA-512) hexadecimal digits, not '{text}'");
        return (checksums is null) == (digest is null)
            ? throw new FormatException($"{place}: give either checksums, the address of a checksum file, or digest")
            : new CatalogueImage(name, url, checksums, digest);
    }

    private static Uri? Address(Dictionary<string, YamlNode> fields, string place, string key)
    {
        string? text = Text(fields, place, key);
        return text is null
            ? null
            : Uri.TryCreate(text, UriKind.Absolute, out Uri? url) && url.Scheme == Uri.UriSchemeHttps && url.Host.Length > 0
                ? url
                : throw new FormatException($"{place}.{key}: an address that begins with https://, not '{text}'");
    }

    private static string? Text(Dictionary<string, YamlNode> fields, string place, string key) => fields.GetValueOrDefault(key) switch
    {
        null => null,
        YamlScalarNode { Value: { Length: > 0 } value } => value.Trim(),
        _ => throw new FormatException($"{place}.{key}: a text is missing"),
    };

    private static string CheckName(string name) =>
        name.Length is > 0 and <= NameMax && char.IsAsciiLetterOrDigit(name[0]) && name.All(c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_')
            ? name
            : throw new FormatException($"images: '{name}' is no alias: 1 to {NameMax} letters, digits, dots, dashes and underscores, a letter or digit first");

    private static Dictionary<string, YamlNode> Fields(YamlNode node, string place)
    {
        if (node is not YamlMappingNode mapping)
        {
            throw new FormatException($"line {node.Start.Line}: {place} must hold keys with values");
        }

        var fields = new Dictionary<string, YamlNode>(StringComparer.Ordinal);
        foreach ((YamlNode key, YamlNode value) in mapping.Children)
        {
            fields[(key as YamlScalarNode)?.Value ?? throw new FormatException($"line {key.Start.Line}: a key must be a text")] = value;
        }

        return fields;
    }
}
