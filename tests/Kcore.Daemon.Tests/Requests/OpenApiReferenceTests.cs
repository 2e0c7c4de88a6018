using System.Text.Encodings.Web;
using System.Text.Json;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tests.Api;
using Kcore.TestKit;

namespace Kcore.Daemon.Tests.Requests;

/// <summary>The web UI takes its types and its routes from a stored copy of the OpenAPI description, because it is built before the daemon.</summary>
public sealed class OpenApiReferenceTests
{
    private static readonly JsonSerializerOptions Readable = new() { WriteIndented = true, Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    [Fact]
    public void The_web_UI_has_the_description_that_the_daemon_serves() => Assert.Null(
        ReferencePage.DifferenceOfFile("Kcore.Web/openapi.json", OpenApiDocument.Create(DeclaredRoutes.All, version: "1").ToJsonString(Readable) + "\n"));
}
