using Kcore.Transfers.Formats;
using Microsoft.Extensions.Configuration;
using YamlDotNet.RepresentationModel;

namespace Kcore.Daemon.Hosting;

/// <summary>Reads <c>kcored.yaml</c> into configuration keys: <c>node: { dataDir: … }</c> becomes <c>node:dataDir</c>.</summary>
internal static class YamlConfiguration
{
    /// <summary>Limits how much is read into memory. Real configuration files are much smaller.</summary>
    private const long MaxBytes = 256 * 1024;

    private const int MaxDepth = 16;

    /// <summary>The keys of each section. Users choose those of the storages.</summary>
    private static readonly Dictionary<string, string[]> Known = DaemonSetting.All
        .GroupBy(setting => setting.Section, setting => SettingName.Camel(setting.Name), StringComparer.Ordinal)
        .Select(section => KeyValuePair.Create(section.Key, section.Order(StringComparer.Ordinal).ToArray()))
        .Append(KeyValuePair.Create<string, string[]>(StorageNames.Section, []))
        .ToDictionary(StringComparer.OrdinalIgnoreCase);

    private static IEnumerable<string> SectionNames => Known.Keys.Select(SettingName.Camel).Order(StringComparer.Ordinal);

    /// <exception cref="ConfigurationException">The file is missing, too large, not YAML, or names a setting that does not exist.</exception>
    public static IConfigurationBuilder AddKcoreYaml(this IConfigurationBuilder builder, string path)
    {
        var values = new Dictionary<string, string?>(StringComparer.OrdinalIgnoreCase);
        try
        {
            var info = new FileInfo(path);
            if (info.Exists && info.Length > MaxBytes)
            {
                throw new ConfigurationException($"{path}: larger than {MaxBytes} bytes");
            }

            foreach (YamlDocument document in YamlReader.Load(TextDecoder.Decode(File.ReadAllBytes(path)), MaxDepth).Where(d => !YamlReader.IsNull(d.RootNode)))
            {
                if (document.RootNode is not YamlMappingNode root)
                {
                    throw At(document.RootNode, $"expected sections ({string.Join(", ", SectionNames)}), each with its settings");
                }

                foreach ((YamlNode section, YamlNode body) in root.Children)
                {
                    ReadSection(section, body, values);
                }
            }
        }
        catch (YamlFormatException e)
        {
            throw new ConfigurationException($"{path}:{e.Line}: {e.Reason}");
        }
        catch (Exception e) when (e is FormatException or IOException or UnauthorizedAccessException)
        {
            throw new ConfigurationException($"{path}: {e.Message}");
        }

        return builder.AddInMemoryCollection(values);
    }

    private static void ReadSection(YamlNode section, YamlNode body, Dictionary<string, string?> values)
    {
        if (!Known.TryGetValue(section.ToString(), out string[]? keys))
        {
            throw At(section, $"unknown section '{section}'; known: {string.Join(", ", SectionNames)}");
        }

        if (body is not YamlMappingNode settings)
        {
            if (YamlReader.IsNull(body))
            {
                return;
            }

            throw At(body, $"'{section}' must hold settings");
        }

        foreach ((YamlNode key, YamlNode value) in settings.Children)
        {
            if (keys.Length > 0 && !keys.Contains(key.ToString(), StringComparer.OrdinalIgnoreCase))
            {
                throw At(key, $"unknown setting '{section}.{key}'; known: {string.Join(", ", keys)}");
            }

            values[$"{section}:{key}"] = value switch
            {
                _ when YamlReader.IsNull(value) => null,
                YamlScalarNode scalar => scalar.Value,

                // Join a list with commas, the format of the flag and of the environment variable (cluster.join).
                YamlSequenceNode list when list.Children.All(c => c is YamlScalarNode) => string.Join(',', list.Children),
                _ => throw At(value, $"'{section}.{key}' must be a single value or a list of values"),
            };
        }
    }

    private static YamlFormatException At(YamlNode node, string reason) => new(node.Start.Line, reason);
}

/// <summary>The daemon cannot start with its configuration. The message names the setting and the reason.</summary>
internal sealed class ConfigurationException(string message) : Exception(message);
