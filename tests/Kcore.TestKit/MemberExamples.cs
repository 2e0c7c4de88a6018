using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization.Metadata;

namespace Kcore.TestKit;

/// <summary>A request of the API, and for each of its members a request that differs in it.</summary>
/// <param name="plain">The members of a valid request, as JSON with single quotes and without braces.</param>
/// <param name="examples">In the same form. Each begins with the member that it tests. Further members make the request valid.</param>
public sealed class MemberExamples<T>(JsonTypeInfo<T> contract, string plain, params string[] examples)
{
    public JsonTypeInfo<T> Contract => contract;

    /// <summary>The members of the contract that have no example.</summary>
    public IEnumerable<string> Missing => contract.Properties.Select(member => member.Name).Except(examples.Select(MemberOf));

    /// <summary>Returns the members whose value a conversion does not keep.</summary>
    public IEnumerable<string> LostBy(Func<T, T> convert) =>
        from example in examples
        let member = MemberOf(example)
        let request = RequestOf(example, skipped: 0)
        where !JsonNode.DeepEquals(JsonOf(request)[member], JsonOf(convert(request))[member])
        select member;

    /// <summary>Returns the members whose change a comparison does not see.</summary>
    /// <param name="isSame">Receives the request without the change, and the one with it.</param>
    public IEnumerable<string> IgnoredBy(Func<T, T, bool> isSame) =>
        examples.Where(example => isSame(RequestOf(example, skipped: 1), RequestOf(example, skipped: 0))).Select(MemberOf);

    public JsonNode JsonOf(T request) => JsonSerializer.SerializeToNode(request, contract)!;

    private static string MemberOf(string example) => example.Split('\'')[1];

    private static JsonObject Parse(string members) => JsonNode.Parse($"{{{members.Replace('\'', '"')}}}")!.AsObject();

    private T RequestOf(string example, int skipped)
    {
        JsonObject request = Parse(plain);
        foreach ((string member, JsonNode? value) in Parse(example).Skip(skipped))
        {
            request[member] = value!.DeepClone();
        }

        return request.Deserialize(contract)!;
    }
}
