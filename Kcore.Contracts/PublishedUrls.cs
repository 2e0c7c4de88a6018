using System.Collections.Immutable;

namespace Kcore.Contracts;

/// <summary>Where clients reach a published port.</summary>
/// <param name="Port">An item of <see cref="NetworkDetail.Published"/>.</param>
/// <param name="Urls">One for each address, such as <c>http://192.0.2.11:8080</c>. Empty if no live node forwards the port.</param>
public sealed record PublishedUrls(string Port, ImmutableArray<string> Urls);
