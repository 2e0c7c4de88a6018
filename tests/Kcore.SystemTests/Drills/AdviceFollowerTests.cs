using Kcore.Contracts;
using Kcore.TestKit.Processes;

namespace Kcore.SystemTests.Drills;

/// <summary>A drill must fail if the advice is bad.</summary>
public sealed class AdviceFollowerTests
{
    private readonly List<string> _run = [];

    [Fact]
    public async Task A_command_with_more_options_replaces_the_refused_one_and_neither_runs_again()
    {
        AdviceFollower follower = Follower(
            ("kctl status", 9, "kctl failover"), ("kctl failover", 7, "kctl failover --force"), ("kctl failover --force", 0, null));

        await follower.StepAsync("a");

        Assert.Contains("leads in a circle", await follower.StepAsync("a"), StringComparison.Ordinal);
        Assert.Equal(["kctl status", "kctl failover", "kctl failover --force", "kctl status"], _run);
    }

    [Fact]
    public async Task The_advice_to_look_again_is_not_a_healthy_status() =>
        Assert.Contains("leads in a circle", await Follower(("kctl status", 9, "kctl status")).StepAsync("a"), StringComparison.Ordinal);

    [Fact]
    public async Task A_command_is_repeated_if_its_refusal_says_so()
    {
        Queue<(int Code, string Text)> answers = new([(4, "the command can be repeated in some seconds"), (0, "")]);
        AdviceFollower follower = new((_, command) =>
        {
            (int code, string text) = answers.Dequeue();
            return Task.FromResult(new CommandResult(command, code, "", text, TimeSpan.Zero));
        });

        Assert.Equal("the advice ends with 'kctl restore'", await follower.FollowAsync("a", "kctl restore"));
        Assert.Empty(answers);
    }

    [Theory]
    [InlineData(null, "refused without advice")]
    [InlineData("kctl get nodes", "still refused")]
    [InlineData("kctl status", "leads in a circle")]
    [InlineData("kctl node remove b", "leads in a circle")]
    public async Task A_refusal_that_leads_no_further_fails(string? next, string reason)
    {
        AdviceFollower follower = Follower(("kctl status", 9, "kctl node remove b"), ("kctl node remove b", 7, next), ("kctl get nodes", 0, null));

        Assert.Contains(reason, (await Assert.ThrowsAsync<BadAdviceException>(() => follower.StepAsync("a"))).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_step_that_cannot_be_undone_needs_its_condition() => Assert.Throws<BadAdviceException>(
        () => AdviceFollower.NextIn(new CommandResult("kctl status", 9, "Next: kctl node remove b\n", "", TimeSpan.Zero)));

    private AdviceFollower Follower(params (string Command, int ExitCode, string? Next)[] answers) => new((_, command) =>
    {
        _run.Add(command);
        (_, int code, string? next) = answers.Single(a => a.Command == command);
        return Task.FromResult(new CommandResult(command, code, "", next is null ? "" : Remedy.Run(next).Line() + "\n", TimeSpan.Zero));
    });
}
