using System.Text;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Clusters;

namespace Kcore.Ctl.Tests;

public sealed class JoinTokenTextTests
{
    private static readonly string Key = JoinTokenFormat.Prefix.PadRight(JoinTokenFormat.InvitationLength, 'a');
    private static readonly string WithEndpoints = $"{Key}0bcdefghijk9";

    [Fact]
    public void The_words_of_the_command_line_are_joined() =>
        Assert.Equal(WithEndpoints, Read("", WithEndpoints[..40], $"{WithEndpoints[40..80]}\n {WithEndpoints[80..]}"));

    [Theory]
    [InlineData("")]
    [InlineData("\n")]
    [InlineData("\r\nfurther input\n")]
    public void Standard_input_is_read_to_the_end_of_the_token(string rest)
    {
        Assert.Equal(Key, Read(Key + rest, "-"));
        Assert.Equal(WithEndpoints, Read(WithEndpoints + rest, "-"));
    }

    /// <summary>A line break just after the key ends the token, because a terminal may send nothing more.</summary>
    [Fact]
    public void A_line_break_inside_a_part_is_ignored()
    {
        for (int i = 0; i < WithEndpoints.Length; i++)
        {
            Assert.Equal(i == Key.Length ? Key : WithEndpoints, Read(WithEndpoints.Insert(i, "\r\n  "), "-"));
        }
    }

    [Fact]
    public void Input_without_an_end_is_cut() =>
        Assert.Equal(JoinTokenFormat.LengthMax, Read($"{Key}0{new string('a', 5000)}", "-").Length);

    [Fact]
    public void A_token_of_0_4_0_is_shorter()
    {
        string old = JoinTokenFormat.KeyPrefix.PadRight(JoinTokenFormat.KeyLength, 'a');

        Assert.Equal(old, Read($"{old}\nfurther input\n", "-"));
    }

    private static string Read(string input, params string[] words)
    {
        var surroundings = new Surroundings(
            TextWriter.Null, TextWriter.Null, _ => null, TimeProvider.System, _ => { }, ColourErrors: false, IsErrorTerminal: false,
            () => new MemoryStream(Encoding.UTF8.GetBytes(input)), CancellationToken.None);
        return JoinTokenText.Read(surroundings, words);
    }
}
