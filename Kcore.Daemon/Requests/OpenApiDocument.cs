using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;
using Kcore.Contracts;
using Kcore.Daemon.Accounts;

namespace Kcore.Daemon.Requests;

/// <summary>Describes the <see cref="RouteTable"/> in OpenAPI 3.1, with schemas from the metadata of <see cref="ApiJson"/>. Nothing is cached.</summary>
internal sealed class OpenApiDocument
{
    private readonly JsonObject _schemas = [];

    public static JsonObject Create(IEnumerable<ApiRoute> routes, string version)
    {
        var document = new OpenApiDocument();
        JsonObject paths = [];
        foreach (ApiRoute route in routes)
        {
            (paths[route.Path] ??= new JsonObject())[route.Method.ToLowerInvariant()] = document.Operation(route);
        }

        return new JsonObject
        {
            ["openapi"] = "3.1.0",
            ["info"] = new JsonObject { ["title"] = "Kcore", ["version"] = version, ["description"] = "Any node answers. Its Unix socket needs no token." },
            ["servers"] = List([new JsonObject { ["url"] = "/" }]),
            ["paths"] = paths,
            ["components"] = new JsonObject
            {
                ["securitySchemes"] = new JsonObject { ["token"] = new JsonObject { ["type"] = "http", ["scheme"] = "bearer" } },
                ["schemas"] = document._schemas,
            },
        };
    }

    private static JsonArray List(IEnumerable<JsonNode?> items) => new(items.ToArray());

    private static JsonArray Texts(IEnumerable<string> texts) => List(texts.Select(text => (JsonNode)text));

    private static JsonObject Simple(string type, string? format = null) =>
        format is null ? new JsonObject { ["type"] = type } : new JsonObject { ["type"] = type, ["format"] = format };

    private static JsonObject Media(string type, JsonObject schema) => new() { [type] = new JsonObject { ["schema"] = schema } };

    private static JsonObject Parameter(QueryParameter parameter, bool isInPath) => new()
    {
        ["name"] = parameter.Name,
        ["in"] = isInPath ? "path" : "query",
        ["required"] = isInPath,
        ["schema"] = parameter.IsList ? new JsonObject { ["type"] = "array", ["items"] = Simple("string") }
            : Simple(parameter.IsFlag ? "boolean" : "string"),
    };

    private JsonObject Operation(ApiRoute route)
    {
        var operation = new JsonObject
        {
            ["operationId"] = route.Id,
            ["summary"] = route.Text.Split(". ")[0].TrimEnd('.'),
            ["description"] = $"{route.Text} Needs {route.Requirement}.",
            ["security"] = List(route.Audience == Audience.Anybody ? [] : [new JsonObject { ["token"] = Texts([Account.NameOf(route.Role)]) }]),
            ["parameters"] = List(route.Path.Split('/').Where(part => part.StartsWith('{')).Select(part => Parameter(new(part[1..^1]), isInPath: true))
                .Concat(route.Query.Select(parameter => Parameter(parameter, isInPath: false)))),
            ["responses"] = new JsonObject
            {
                [route.Answer is null ? "101" : "200"] = route.Answer is { } answer
                    ? new JsonObject { ["description"] = "The result. In x-ndjson, the schema describes each line.", ["content"] = Content(answer) }
                    : new JsonObject { ["description"] = "The connection changes to the protocol in the header Upgrade." },
                ["4XX"] = new JsonObject { ["description"] = "The request was refused.", ["content"] = Content(typeof(Problem)) },
                ["5XX"] = new JsonObject { ["description"] = "The request may succeed later.", ["content"] = Content(typeof(Problem)) },
            },
        };
        if (route.Request is { } request)
        {
            operation["requestBody"] = new JsonObject { ["required"] = true, ["content"] = Content(request) };
        }

        return operation;
    }

    private JsonObject Content(Type type) => type switch
    {
        _ when type == typeof(Stream) => Media("application/octet-stream", Simple("string", "binary")),
        _ when type == typeof(string) => Media("text/plain", Simple("string")),
        _ when type == typeof(JsonObject) => Media("application/json", Simple("object")),
        _ when type == typeof(Problem) => Media(Problem.MediaType, Schema(type)),
        _ when type == typeof(EventInfo) => Media(ProgressLines.MediaType, Schema(type)),
        _ when type == typeof(VmProgress) => new JsonObject
        {
            ["application/json"] = new JsonObject { ["schema"] = Schema(type) },
            [ProgressLines.MediaType] = new JsonObject { ["schema"] = Schema(type) },
        },
        _ => Media("application/json", Schema(type)),
    };

    private JsonObject Schema(Type type)
    {
        type = Nullable.GetUnderlyingType(type) ?? type;
        JsonTypeInfo info = ApiJson.Default.Options.GetTypeInfo(type);
        return info.Kind switch
        {
            JsonTypeInfoKind.Object => Reference(info),
            JsonTypeInfoKind.Enumerable => new JsonObject { ["type"] = "array", ["items"] = Schema(info.ElementType!) },
            JsonTypeInfoKind.Dictionary => new JsonObject { ["type"] = "object", ["additionalProperties"] = Schema(info.ElementType!) },
            _ when type.IsEnum => new JsonObject { ["type"] = "string", ["enum"] = Texts(Enum.GetNames(type)) },
            _ when type == typeof(bool) => Simple("boolean"),
            _ when type == typeof(double) => Simple("number", "double"),
            _ when type.IsPrimitive => Simple("integer", type == typeof(int) ? "int32" : "int64"),
            _ => Simple("string", type == typeof(DateTimeOffset) ? "date-time" : null),
        };
    }

    private JsonObject Reference(JsonTypeInfo info)
    {
        // Generated clients use the released name.
        string name = info.Type == typeof(Remedy) ? "FindingAction" : info.Type.Name;
        if (!_schemas.ContainsKey(name))
        {
            // Null is omitted. In requests, flags, numbers and other members that are neither required nor parameters have defaults.
            bool isRequest = name.EndsWith("Request", StringComparison.Ordinal);
            IEnumerable<JsonPropertyInfo> required = info.Properties.Where(p => p.Get is not null && !p.IsGetNullable
                && (!isRequest || p.IsRequired || (p.AssociatedParameter is { IsMemberInitializer: false } && !p.PropertyType.IsPrimitive)));

            // Add the name first, because a record may contain itself.
            JsonObject members = [];
            _schemas[name] = new JsonObject { ["type"] = "object", ["required"] = Texts(required.Select(p => p.Name)), ["properties"] = members };
            foreach (JsonPropertyInfo property in info.Properties.Where(p => p.Get is not null))
            {
                members[property.Name] = Schema(property.PropertyType);
            }
        }

        return new JsonObject { ["$ref"] = $"#/components/schemas/{name}" };
    }
}
