using Kcore.Contracts;

namespace Kcore.Tofu.Schemas;

/// <summary>Finds the mistakes of a configuration that need no cluster. The daemon checks everything else in its dry run. Pure.</summary>
internal static class Validation
{
    /// <summary>Returns a sentence for each mistake, with the top-level attribute that has it.</summary>
    public static IEnumerable<(string Attribute, string Fault)> Faults(Block schema, Value config) =>
        from field in schema.Fields
        from fault in Faults(field, config, field.Name)
        select (field.Name, fault);

    private static IEnumerable<string> Faults(Field field, Value owner, string path) =>
        field.Fault(owner[field.Name], owner) is { } fault ? [$"{path} {fault}"] : Faults(field.Shape, owner[field.Name], path);

    private static IEnumerable<string> Faults(Shape shape, Value value, string path) => (shape, value) switch
    {
        (Shape.Size, Value.Text size) when ByteSize.Read(size.Content, bareUnit: 1).Bytes is > 0 and < ByteSize.MiB and var bytes
            && size.Content.All(char.IsAsciiDigit) => [$"is only {bytes} bytes; add a unit, such as \"{bytes}M\" or \"{bytes}G\""],
        (Shape.Size, Value.Text size) when ByteSize.Read(size.Content, bareUnit: 1) is { Bytes: null } wrong =>
            [$"{path} {wrong.Problem}; a valid one is \"{wrong.Better}\""],
        (Shape.List list, _) => value.Items.SelectMany((item, index) => ElementFaults(list.Element, item, $"{path}[{index}]")),
        (Shape.Map map, Value.Map all) => all.Entries.SelectMany(entry => ElementFaults(map.Element, entry.Value, $"{path}[\"{entry.Key}\"]")),
        (Block block, _) => block.Fields.SelectMany(field => Faults(field, value, $"{path}.{field.Name}")),
        _ => [],
    };

    private static IEnumerable<string> ElementFaults(Shape shape, Value element, string path) =>
        element.IsNull ? [$"{path} must not be null"] : Faults(shape, element, path);
}
