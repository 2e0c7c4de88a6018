namespace Kcore.Daemon.Programs;

/// <summary>A program did not answer in time. The outcome is unknown, so the caller must keep what it knows and try again.</summary>
internal sealed class LateAnswerException(string program, TimeSpan limit) : IOException(Describe(program, limit))
{
    public static string Describe(string program, TimeSpan limit) => $"this host is slow: {program} did not answer within {limit.TotalSeconds:0} s";
}
