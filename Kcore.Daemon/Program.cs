using System.Globalization;
using System.Net.Sockets;
using System.Runtime.ExceptionServices;
using System.Runtime.InteropServices;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Daemon;
using Kcore.Daemon.Api;
using Kcore.Daemon.Api.Web;
using Kcore.Daemon.Cluster.Founding;
using Kcore.Daemon.Cluster.Trust;
using Kcore.Daemon.Composition;
using Kcore.Daemon.Consensus.Recovery;
using Kcore.Daemon.Dataplane.Apply;
using Kcore.Daemon.Hosting;
using Kcore.Daemon.Persistence;
using Kcore.Daemon.Programs;
using Kcore.Daemon.Requests;
using Kcore.Daemon.Tasks;
using Kcore.Daemon.Vms;
using Kcore.Transfers.Programs;
using Microsoft.AspNetCore.Builder;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

// Libraries are loaded only from the directories of the system.
[assembly: DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]

const int Failure = 1;
if (args is [TransferWorker.Verb])
{
    var input = new StreamReader(Console.OpenStandardInput());
    var output = new StreamWriter(Console.OpenStandardOutput()) { AutoFlush = true };
    return TransferWorker.Run(input, output, TimeProvider.System);
}

if (args is [TableUnlock.Verb])
{
    return await TableUnlock.RunAsync(HomeNamespace.OfProcess, Console.Error);
}

HostAuthorities.Hide();

if (args is [WebProgram.Verb, var directory, var number] && ushort.TryParse(number, CultureInfo.InvariantCulture, out ushort port))
{
    return await WebServer.RunAsync(new WebDirectory(directory), port);
}

return await CommandLine.InvokeAsync(args, async (file, flags, _) => await RunAsync(file, flags), Recover, UnitPrograms.RunAsync);

// Every module is one call. Each says what it is for, and which loops it runs.
static WebApplication Build(DaemonOptions options, NodeData data, DaemonLog log)
{
    WebApplicationBuilder builder = ApiHost.NewBuilder();
    builder.Services
        .AddHost(options, log)
        .AddPersistence(data, options.Node)
        .AddCluster(options)
        .AddCatalog(options, ProgramVersion.Current)
        .AddConsensus(options.Node)
        .AddNics()
        .AddDataplane(options)
        .AddVms(options)
        .AddApi(options)
        .AddLoop((p, token) => ResidentMemory.ReleaseAfterStartAsync(p.GetRequiredService<TimeProvider>(), token));

    // The routes need all services, whose creation is a third of the start. They are mapped after the loops have started, just before the web server.
    WebApplication? daemon = null;
    builder.Services.AddLoop((_, _) =>
    {
        daemon!.MapApi();
        return Task.CompletedTask;
    });
    return daemon = builder.Build();
}

static async Task<int> RunAsync(string? file, Dictionary<string, string?> flags)
{
    try
    {
        ResidentMemory.ShareNativeHeap();
        ResidentMemory.PostponeCollections();
        DaemonOptions options = DaemonOptions.Load(file, flags);
        using var log = new DaemonLog(options.Node.LogLevel);
        ILogger logger = log.Factory.CreateLogger("Kcore.Daemon");

        // From the beginning, because a daemon that is still starting must stop cleanly as well.
        using var stop = new CancellationTokenSource();
        using PosixSignalRegistration terminate = PosixSignalRegistration.Create(PosixSignal.SIGTERM, Stop);
        using PosixSignalRegistration interrupt = PosixSignalRegistration.Create(PosixSignal.SIGINT, Stop);

        // The configuration is read at the start only; a terminal that closes or a habitual "reload" must not end the networks' keeper.
        using PosixSignalRegistration hangUp = PosixSignalRegistration.Create(PosixSignal.SIGHUP, static context => context.Cancel = true);
        using PosixSignalRegistration collect = ResidentMemory.CollectOnSignal(logger);
        ResidentMemory.Keep(logger);
        try
        {
            while (await RunOnceAsync(options, log, stop.Token) is StartAgainException reason)
            {
                NodeLog.StartingAgain(logger, reason.Message);
            }

            NodeLog.Stopped(logger);
            return 0;
        }
        catch (SocketException e) when (e.SocketErrorCode == SocketError.AddressAlreadyInUse)
        {
            NodeLog.PortInUse(logger, PortConflicts.Describe(options.Cluster));
            return Failure;
        }
        catch (Exception e) when (e is not (ConfigurationException or ClusterKeyFileException or StorageException))
        {
            NodeLog.Failed(logger, e);
            return Failure;
        }

        void Stop(PosixSignalContext context)
        {
            context.Cancel = true;
            stop.Cancel();
        }
    }
    catch (Exception e) when (e is ConfigurationException or ClusterKeyFileException or StorageException)
    {
        await Console.Error.WriteLineAsync($"kcored: {e.Message}");

        // Nobody but an operator mends a configuration, so the service is not started again; a full disk may get room.
        return e is StorageException ? Failure : CommandLine.UsageError;
    }
}

// Null if the daemon was told to stop.
static async Task<StartAgainException?> RunOnceAsync(DaemonOptions options, DaemonLog log, CancellationToken stoppingToken)
{
    // Gossip begins first and with raised priority, because the other nodes wait for it while everything on this host starts.
    ILogger logger = log.Factory.CreateLogger("Kcore.Daemon");
    var urgency = ThreadUrgency.OfThisThread("start", logger);
    urgency.Set(true);
    using var data = NodeData.Open(options, logger);
    await using WebApplication daemon = Build(options, data, log);
    LoopFailure failure = daemon.Services.GetRequiredService<LoopFailure>();
    daemon.Services.ConnectConsensus();
    daemon.Services.StartFirstLoops();
    urgency.Set(false);

    // A new node joins before it starts the rest, which needs several times as much processor time and has no work without a cluster.
    await daemon.Services.GetRequiredService<ClusterLoop>().Joining.WaitAsync(TimeSpan.FromSeconds(2), TimeProvider.System, stoppingToken)
        .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    try
    {
        // The start is short and is not cancelled, so that the host stops the first loop too.
        await daemon.StartAsync(CancellationToken.None);
    }
    catch (OperationCanceledException) when (daemon.Lifetime.ApplicationStopping.IsCancellationRequested)
    {
        // A loop failed before the start was complete. What has started is stopped below.
    }

    await daemon.WaitForShutdownAsync(stoppingToken);
    if (failure.First is { } cause and not StartAgainException)
    {
        ExceptionDispatchInfo.Throw(cause);
    }

    return failure.First as StartAgainException;
}

static int Recover(string? file, Dictionary<string, string?> flags, RecoverFlags asked)
{
    try
    {
        string typed = string.Join(' ', Environment.GetCommandLineArgs().Skip(1).Select(ShellWord.Of).Prepend("kcored"));
        OfflineRecovery.Run(
            DaemonOptions.Load(file, flags).Node.DataDir, new RecoverRequest(asked.Survivors, asked.Lost, asked.Show, asked.Yes, typed), Console.Out);
        return 0;
    }
    catch (Exception e) when (e is ConfigurationException or RecoveryRefusedException or StorageException)
    {
        Console.Error.WriteLine($"kcored recover: {e.Message}");
        if (e is RecoveryRefusedException { Next: { } remedy })
        {
            Console.Error.WriteLine(remedy.Line());
        }

        return e is ConfigurationException ? CommandLine.UsageError : Failure;
    }
}
