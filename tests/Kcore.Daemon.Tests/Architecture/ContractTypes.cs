using System.Text;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;

namespace Kcore.Daemon.Tests.Architecture;

/// <summary>Describes the JSON of the API for TypeScript, from the metadata with which the daemon writes it.</summary>
internal sealed class ContractTypes
{
    private readonly SortedDictionary<string, string> _interfaces = new(StringComparer.Ordinal);

    /// <summary>Returns a declaration file with the global namespace <c>Kcore</c>, which has an interface for each record.</summary>
    public static string Declarations()
    {
        ContractTypes types = new();
        foreach (JsonTypeInfo info in typeof(ApiJson).GetProperties().Select(p => p.GetValue(ApiJson.Default)).OfType<JsonTypeInfo>())
        {
            types.NameOf(info.Type);
        }

        return $"declare namespace Kcore {{\n{string.Concat(types._interfaces.Values)}}}\n";
    }

    private string NameOf(Type type)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        JsonTypeInfo info = ApiJson.Default.Options.GetTypeInfo(type);
        return info.Kind switch
        {
            JsonTypeInfoKind.Object => Declare(info),
            JsonTypeInfoKind.Enumerable when type != typeof(byte[]) => $"Array<{NameOf(info.ElementType!)}>",
            JsonTypeInfoKind.Dictionary => $"Record<string, {NameOf(info.ElementType!)}>",
            _ when type.IsEnum => string.Join(" | ", Enum.GetNames(type).Select(name => $"\"{name}\"")),
            _ when type == typeof(bool) => "boolean",
            _ when type.IsPrimitive => "number",
            _ => "string",
        };
    }

    private string Declare(JsonTypeInfo info)
    {
        string name = info.Type.Name;

        // Add the name first, because a record may contain itself.
        if (_interfaces.TryAdd(name, ""))
        {
            StringBuilder text = new($"  interface {name} {{\n");
            foreach (JsonPropertyInfo property in info.Properties)
            {
                // The daemon omits null. In requests, properties that are neither required nor parameters have defaults.
                bool isOptional = property.IsGetNullable
                    || (name.EndsWith("Request", StringComparison.Ordinal)
                        && property is { IsRequired: false, AssociatedParameter: null or { IsMemberInitializer: true } });
                text.Append("    ").Append(property.Name).Append(isOptional ? "?: " : ": ").Append(NameOf(property.PropertyType)).Append(";\n");
            }

            _interfaces[name] = text.Append("  }\n").ToString();
        }

        return name;
    }
}
