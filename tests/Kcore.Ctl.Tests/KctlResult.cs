namespace Kcore.Ctl.Tests;

/// <summary>How a command of kctl ended.</summary>
/// <param name="Printed">Standard output, unchecked.</param>
internal sealed record KctlResult(ExitCode Code, string Printed, string Error)
{
    /// <summary>Standard output. If the command failed and printed nothing, the test fails with the error of kctl.</summary>
    /// <remarks>Not public, because <see cref="ToString"/> reads all public properties.</remarks>
    internal string Out
    {
        get
        {
            Assert.True(Code == ExitCode.Done || Printed.Length > 0, $"kctl ended with {Code}: {Error}");
            return Printed;
        }
    }

    public static implicit operator (ExitCode, string, string)(KctlResult result) => (result.Code, result.Printed, result.Error);
}
