using Xunit;

namespace Kcore.TestKit;

public static class Skip
{
    /// <summary>Skips the test if there is a reason.</summary>
    public static void For(string? reason)
    {
        if (reason is not null)
        {
            Assert.Skip(reason);
        }
    }
}
