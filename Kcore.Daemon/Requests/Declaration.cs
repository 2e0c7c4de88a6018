using Microsoft.AspNetCore.Http;

namespace Kcore.Daemon.Requests;

/// <summary>Begins the declaration of a route. <see cref="ApiRoute"/> explains the arguments.</summary>
internal static class Declaration
{
    public static RouteDraft<TAnswer> Get<TAnswer>(Audience audience, string target, string id, string text) =>
        new(serve => new ApiRoute("GET", audience, target, id, text, null, typeof(TAnswer), serve));

    public static RouteDraft<TAnswer> Post<TAnswer>(Audience audience, string target, string id, string text) =>
        new(serve => new ApiRoute("POST", audience, target, id, text, null, typeof(TAnswer), serve));

    public static RouteDraft<TRequest, TAnswer> Post<TRequest, TAnswer>(Audience audience, string target, string id, string text)
        where TRequest : class => new(serve => new ApiRoute("POST", audience, target, id, text, typeof(TRequest), typeof(TAnswer), serve));

    public static RouteDraft<TRequest, TAnswer> Patch<TRequest, TAnswer>(Audience audience, string target, string id, string text)
        where TRequest : class => new(serve => new ApiRoute("PATCH", audience, target, id, text, typeof(TRequest), typeof(TAnswer), serve));

    public static RouteDraft<TRequest, TAnswer> Put<TRequest, TAnswer>(Audience audience, string target, string id, string text)
        where TRequest : class => new(serve => new ApiRoute("PUT", audience, target, id, text, typeof(TRequest), typeof(TAnswer), serve));

    public static RouteDraft<TAnswer> Delete<TAnswer>(Audience audience, string target, string id, string text) =>
        new(serve => new ApiRoute("DELETE", audience, target, id, text, null, typeof(TAnswer), serve));

    /// <summary>A route on which the connection changes to another protocol.</summary>
    public static RouteDraft<Stream> Upgrade(Audience audience, string target, string id, string text) =>
        new(serve => new ApiRoute("GET", audience, target, id, text, null, null, serve));
}

/// <summary>A route without a request body that still needs its handler.</summary>
internal sealed class RouteDraft<TAnswer>(Func<RequestDelegate, ApiRoute> complete)
{
    public ApiRoute Answers(Func<ApiCall, TAnswer> handle) => Writes(call => call.ReplyAsync(handle(call)));

    public ApiRoute Answers(Func<ApiCall, Task<TAnswer>> handle) => Writes(async call => await call.ReplyAsync(await handle(call)));

    /// <summary>For a handler that streams its answer, or forwards the request.</summary>
    public ApiRoute Writes(Func<ApiCall, Task> handle) => complete(context => handle(new ApiCall(context)));
}

/// <summary>A route with a request body that still needs its handler.</summary>
/// <param name="usual">Stands for a missing body. Null refuses such a request.</param>
internal sealed class RouteDraft<TRequest, TAnswer>(Func<RequestDelegate, ApiRoute> complete, TRequest? usual = null)
    where TRequest : class
{
    public RouteDraft<TRequest, TAnswer> ByDefault(TRequest request) => new(complete, request);

    public ApiRoute Answers(Func<ApiCall, TRequest, TAnswer> handle) => Writes((call, request) => call.ReplyAsync(handle(call, request)));

    public ApiRoute Answers(Func<ApiCall, TRequest, Task<TAnswer>> handle) =>
        Writes(async (call, request) => await call.ReplyAsync(await handle(call, request)));

    /// <inheritdoc cref="RouteDraft{TAnswer}.Writes"/>
    public ApiRoute Writes(Func<ApiCall, TRequest, Task> handle) => complete(async context => await handle(
        new ApiCall(context), context.Request.Body as TRequest ?? await ApiMessage.Body(context, ApiMessage.JsonOf<TRequest>(), usual)));
}
