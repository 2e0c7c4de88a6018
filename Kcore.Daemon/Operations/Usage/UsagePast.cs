using System.Collections.Immutable;
using System.Text.Json;
using System.Text.Json.Serialization;
using Kcore.Contracts;

namespace Kcore.Daemon.Operations.Usage;

/// <summary>The figures of a VM that one node passes to another.</summary>
/// <param name="Recent">The points of <see cref="RecentUsage"/>.</param>
/// <param name="Slots">The finished slots of <see cref="UsageArchive"/>, each with its beginning.</param>
internal sealed record UsagePast(ImmutableArray<TimedUsage> Recent, ImmutableArray<TimedUsage> Slots);

internal sealed record TimedUsage(DateTimeOffset At, GuestUsage Point);

[JsonSourceGenerationOptions(JsonSerializerDefaults.Web, DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull)]
[JsonSerializable(typeof(UsagePast))]
internal sealed partial class UsageJson : JsonSerializerContext;
