using System.Diagnostics.CodeAnalysis;
using Kcore.Daemon.Findings;
using Kcore.Daemon.Reconciliation;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.DependencyInjection.Extensions;
using Microsoft.Extensions.Hosting;

namespace Kcore.Daemon.Hosting;

/// <summary>
/// Runs a loop for as long as the daemon runs. If the loop fails, the daemon ends and its supervisor restarts it. The kernel keeps its configuration
/// meanwhile.
/// </summary>
/// <remarks>
/// This is not a <see cref="BackgroundService"/>, because that starts on the thread pool. The first iterations of some thirty loops read disks and the
/// kernel. Together they would block all threads of the pool and delay the first API answer by a second.
/// </remarks>
internal sealed class Loop(Func<CancellationToken, Task> run, LoopFailure failure, IHostApplicationLifetime daemon) : IHostedService, IDisposable
{
    private readonly CancellationTokenSource _stopping = new();
    private Task? _running;

    /// <summary>Starts the loop unless it has been started.</summary>
    public void Start() => _running ??= RunAsync();

    public Task StartAsync(CancellationToken cancellationToken)
    {
        Start();
        return Task.CompletedTask;
    }

    public async Task StopAsync(CancellationToken cancellationToken)
    {
        await _stopping.CancelAsync();
        await (_running ?? Task.CompletedTask).WaitAsync(cancellationToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public void Dispose() => _stopping.Dispose();

    private async Task RunAsync()
    {
        try
        {
            await run(_stopping.Token);
        }
        catch (Exception e) when (!_stopping.IsCancellationRequested)
        {
            failure.Add(e);
            daemon.StopApplication();
        }
    }
}

/// <summary>Stores the failure that ended the daemon, if a loop failed.</summary>
internal sealed class LoopFailure
{
    private Exception? _first;

    /// <summary>The first failure. Later ones are only its consequences.</summary>
    public Exception? First => Volatile.Read(ref _first);

    public void Add(Exception cause) => Interlocked.CompareExchange(ref _first, cause, null);
}

internal static class LoopRegistration
{
    /// <summary>Registers a type as a singleton and runs its loop.</summary>
    public static IServiceCollection AddLoop<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] T>(
        this IServiceCollection services, Func<T, CancellationToken, Task> run)
        where T : class
    {
        services.TryAddSingleton<T>();
        return services.AddLoop((provider, token) => run(provider.GetRequiredService<T>(), token));
    }

    /// <summary>Registers a type as a singleton, runs its loop, and shows its failures.</summary>
    public static IServiceCollection AddReconciler<[DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] T>(this IServiceCollection services)
        where T : class, IReconciler => services
        .AddLoop<T>((upkeep, token) => upkeep.RunAsync(token))
        .AddSingleton<IFindingSource>(provider => provider.GetRequiredService<T>());

    public static IServiceCollection AddLoop(this IServiceCollection services, Func<IServiceProvider, CancellationToken, Task> run)
    {
        services.TryAddSingleton<LoopFailure>();
        return services.AddSingleton<IHostedService>(provider => Create(provider, run));
    }

    /// <summary>Registers a loop that <see cref="StartFirstLoops"/> starts. The host stops it with all others.</summary>
    public static IServiceCollection AddFirstLoop(this IServiceCollection services, Func<IServiceProvider, CancellationToken, Task> run)
    {
        services.TryAddSingleton<LoopFailure>();
        int index = services.Count(service => service.ServiceType == typeof(Loop));
        return services
            .AddSingleton(provider => Create(provider, run))
            .AddSingleton<IHostedService>(provider => provider.GetServices<Loop>().ElementAt(index));
    }

    /// <summary>Starts the first loops in their order before the host, which first creates its web server.</summary>
    public static void StartFirstLoops(this IServiceProvider provider)
    {
        foreach (Loop loop in provider.GetServices<Loop>())
        {
            loop.Start();
        }
    }

    private static Loop Create(IServiceProvider provider, Func<IServiceProvider, CancellationToken, Task> run) =>
        new(token => run(provider, token), provider.GetRequiredService<LoopFailure>(), provider.GetRequiredService<IHostApplicationLifetime>());
}
