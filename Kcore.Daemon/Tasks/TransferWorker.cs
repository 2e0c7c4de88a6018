using System.Text.Json;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Transfers;
using Kcore.Transfers.Restores;

namespace Kcore.Daemon.Tasks;

/// <summary>
/// The program <c>kcored transfer</c>, which runs one job. A dead NFS server blocks a thread for ever, so the daemon opens no share in its own process.
/// The end of the input cancels the job. The worker therefore also ends with a daemon that was killed.
/// </summary>
internal sealed class TransferWorker(TextWriter output, TimeProvider time) : IReport
{
    public const string Verb = "transfer";

    /// <summary>Time for a cancelled job to remove its unfinished files.</summary>
    public static readonly TimeSpan CleanUpLimit = TimeSpan.FromSeconds(10);

    private static readonly TimeSpan ReportInterval = TimeSpan.FromMilliseconds(250);

    private long? _reported;

    /// <returns>The exit code.</returns>
    public static int Run(TextReader input, TextWriter output, TimeProvider time)
    {
        if (input.ReadLine() is not { } line || JsonSerializer.Deserialize(line, WorkerJson.Default.WorkerOrder) is not { Socket: { } socket } order)
        {
            return 1;
        }

        // The thread outlives the job, so the source is never disposed.
        var cancelled = new CancellationTokenSource();
        new Thread(() => EndWith(input, cancelled, time)) { IsBackground = true }.Start();
        var worker = new TransferWorker(output, time);
        var client = new KcoreClient(new SocketEndpoint(socket, order.Credential), cancelled.Token);
        try
        {
            var context = new TransferContext(client, worker, time, cancelled.Token) { SharePasswords = order.SharePasswords ?? [] };
            worker.Write(ResultOf(order, context));
            return 0;
        }
        catch (ProblemException failure)
        {
            worker.Write(new WorkerLine { Problem = failure.Problem });
            return 1;
        }
        catch (Exception) when (cancelled.IsCancellationRequested)
        {
            return 1;
        }
        catch (Exception e)
        {
            // An unhandled exception would end the process before the job has cleaned up. The daemon logs this text.
            Console.Error.WriteLine(e);
            return 1;
        }
    }

    public void Progress(TransferProgress progress) => Throttled(new VmProgress { Progress = progress });

    public void Activity(string text) => Throttled(new VmProgress { State = text });

    public void Note(string text) => Write(new WorkerLine { Report = new VmProgress { State = text, Note = text } });

    public void Warn(string text) => Write(new WorkerLine { Report = new VmProgress { Warning = text } });

    private static void EndWith(TextReader input, CancellationTokenSource cancelled, TimeProvider time)
    {
        _ = input.ReadToEnd();
        cancelled.Cancel();
        Task.Delay(CleanUpLimit, time).GetAwaiter().GetResult();
        Environment.Exit(1);
    }

    private static WorkerLine ResultOf(WorkerOrder order, TransferContext context) => order switch
    {
        { Backup: { } job } => new WorkerLine { Backup = job.Run(context).Made.Single() },
        { Check: { } job } => new WorkerLine { Problem = job.Run(context).Problem },
        { Copy: { } job } => new WorkerLine { Copies = job.Run(context) },
        { List: { } job } => new WorkerLine { List = job.Run(context) },
        { Deletion: { } job } => new WorkerLine { Deleted = job.Run(context) },
        { Survey: { } job } => new WorkerLine { Survey = job.Run(context) },
        { DirectoryTest: { } job } => new WorkerLine { DirectoryTest = job.Run(context) },
        { Restore: { } job } => new WorkerLine { Vm = Restore(job, context) },
        { DiskRestore: { } job } => new WorkerLine { Disk = job.Run(context).Value },
        { Serving: { } job } => WithoutResult(job.Run, context),
        { Browsing: { } job } => WithoutResult(job.Run, context),
        { Import: { } job } => new WorkerLine { Import = job.Run(context) },
        { Cloning: { } job } => new WorkerLine { Vm = job.Run(context).Value },
        _ => throw new ArgumentException("the order has no job", nameof(order)),
    };

    private static WorkerLine WithoutResult(Action<TransferContext> run, TransferContext context)
    {
        run(context);
        return new WorkerLine();
    }

    private static VmReceipt Restore(RestoreJob job, TransferContext context)
    {
        using var restoration = new Restoration(context, job);
        return restoration.Run(restoration.Vms.Single()).Value;
    }

    private void Throttled(VmProgress report)
    {
        if (_reported is not { } last || time.GetElapsedTime(last) >= ReportInterval)
        {
            _reported = time.GetTimestamp();
            Write(new WorkerLine { Report = report });
        }
    }

    private void Write(WorkerLine line) => output.WriteLine(JsonSerializer.Serialize(line, WorkerJson.Default.WorkerLine));
}
