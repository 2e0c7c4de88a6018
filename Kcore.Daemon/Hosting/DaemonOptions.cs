using System.Collections.Immutable;
using System.ComponentModel.DataAnnotations;
using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Reflection;
using Kcore.Contracts;
using Microsoft.Extensions.Configuration;

namespace Kcore.Daemon.Hosting;

/// <summary>All settings of the daemon, from file, environment and flags. Flags override the environment, which overrides the file.</summary>
internal sealed record DaemonOptions(NodeOptions Node, ClusterOptions Cluster, DataplaneOptions Dataplane)
{
    private const string EnvironmentPrefix = "KCORE_";

    public MembershipOptions Membership { get; init; } = new();

    public VmOptions Vms { get; init; } = new();

    /// <summary>Directories for disks of VMs, by name.</summary>
    public ImmutableSortedDictionary<string, string> Storages { get; init; } = ImmutableSortedDictionary<string, string>.Empty;

    /// <summary>Directory for disks and images of VMs. By default it is beside that of the daemon, because hypervisors have no access to the daemon's directories.</summary>
    public string VmData => Vms.DataDir ?? Path.GetFullPath(Node.DataDir).TrimEnd('/') + "-vm";

    /// <exception cref="ConfigurationException">At least one setting is invalid. The message has one line for each.</exception>
    public static DaemonOptions Load(string? file, Dictionary<string, string?> flags)
    {
        var builder = new ConfigurationBuilder();
        if (file is not null)
        {
            builder.AddKcoreYaml(file);
        }

        IConfigurationRoot configuration = builder.AddEnvironmentVariables(EnvironmentPrefix).AddInMemoryCollection(flags).Build();
        var problems = new List<string>();
        var options = new DaemonOptions(
            Bind(configuration, NodeOptions.Section, NodeDefaults(file), problems),
            Bind(configuration, ClusterOptions.Section, new ClusterOptions(), problems),
            Bind(configuration, DataplaneOptions.Section, new DataplaneOptions(), problems))
        {
            Membership = Bind(configuration, MembershipOptions.Section, new MembershipOptions(), problems),
            Vms = Bind(configuration, VmOptions.Section, new VmOptions(), problems),
            Storages = StorageNames.Read(configuration, problems),
        };
        if (problems.Count == 0 && options.Storages.FirstOrDefault(s => s.Value == Path.TrimEndingDirectorySeparator(Path.GetFullPath(options.VmData))).Key is { } usual)
        {
            problems.Add($"storage.{usual}: {options.VmData} needs no name, because disks without a storage are there");
        }

        return problems.Count == 0 ? options : throw new ConfigurationException(string.Join(Environment.NewLine, problems));
    }

    private static NodeOptions NodeDefaults(string? file)
    {
        bool isMarked = file is not null && File.Exists(Path.Combine(Path.GetDirectoryName(file) ?? "", NodeOptions.FirewallMarker));
        return isMarked ? new NodeOptions { Firewall = "manage" } : new NodeOptions();
    }

    private static T Bind<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicProperties)] T>(
        IConfiguration configuration, string section, T options, List<string> problems)
        where T : class
    {
        // Convert each setting separately, so that one unreadable value does not hide errors in the others.
        foreach (PropertyInfo property in typeof(T).GetProperties())
        {
            // An empty value means "not set", because a file of environment variables cannot express it otherwise.
            if (configuration[$"{section}:{property.Name}"] is { Length: > 0 } text)
            {
                if (TryConvert(text, property.PropertyType, out object? value))
                {
                    property.SetValue(options, value);
                }
                else
                {
                    string expected = property.PropertyType == typeof(bool) ? BooleanText.Accepted : "a number";
                    problems.Add($"{SettingName.Of(section, property.Name)}: {expected}, not '{text}'");
                }
            }

            // Validate each property separately. Validating the whole object looks up members by name, and trimming may have removed them.
            var context = new ValidationContext(options, property.Name, serviceProvider: null, items: null) { MemberName = property.Name };
            var results = new List<ValidationResult>();
            Validator.TryValidateValue(property.GetValue(options), context, results, property.GetCustomAttributes<ValidationAttribute>());
            problems.AddRange(results.Select(r => r.ErrorMessage ?? "invalid setting"));
        }

        return options;
    }

    private static bool TryConvert(string text, Type type, out object? value)
    {
        value = type switch
        {
            _ when type == typeof(string) => text,
            _ when type == typeof(int) && int.TryParse(text.Trim(), NumberStyles.None, CultureInfo.InvariantCulture, out int number) => number,
            _ when type == typeof(bool) => BooleanText.Parse(text),
            _ => null,
        };
        return value is not null;
    }
}

/// <summary>Formats the name of a setting as in the configuration file: <c>node.dataDir</c>.</summary>
internal static class SettingName
{
    public static string Of(string section, string property) => $"{Camel(section)}.{Camel(property)}";

    public static string Camel(string name) => char.ToLowerInvariant(name[0]) + name[1..];
}
