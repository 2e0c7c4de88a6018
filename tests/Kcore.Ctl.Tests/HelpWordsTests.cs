namespace Kcore.Ctl.Tests;

public sealed class HelpWordsTests
{
    [Theory]
    [InlineData("create vm", "\n  --protect  ")]
    [InlineData("set vm", "\n  --protect  ")]
    [InlineData("set vm", "\n  --allow-spoofing  ")]
    [InlineData("attach nic", "Examples:\n  kctl attach nic --vm ")]
    [InlineData("detach nic", "Examples:\n  kctl detach nic --vm ")]
    public void The_help_shows_the_usual_form(string command, string text) =>
        Assert.Contains(text, Kctl.Run("/nowhere", [.. command.Split(' '), "--help"]).Out, StringComparison.Ordinal);
}
