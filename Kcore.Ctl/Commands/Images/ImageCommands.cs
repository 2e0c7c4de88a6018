using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Images;

/// <summary>Commands for the disk images that a node stores for its VMs.</summary>
internal static class ImageCommands
{
    public static Command BuildGet(Func<ParseResult, Session> open)
    {
        Option<string?> target = Target("only the images of this node");
        Option<bool> all = new("--all") { Description = "the images of all nodes. Tables show them by default" };
        var command = new CommandWithExamples(
            "images", "List the images of the cluster, and those that can be downloaded by name.", "kctl get images") { target, all };
        return command.Does(open, (parsed, session) =>
        {
            session.PrintList(
                session.Client.ListImages(
                    parsed.GetValue(target), parsed.GetValue(target) is null && (parsed.GetValue(all) || session.IsText)),
                (output, list) => ImageText.WriteList(output, list, session.IsWide, session.Times),
                i => i.Name);
        });
    }

    public static Command BuildPull(Func<ParseResult, Session> open)
    {
        Argument<string?> image = NameArgument.Create("alias (kctl get images), https URL, or absolute path");
        var sha256 = new Option<string?>("--image-sha256", "--sha256", "--image-digest")
        {
            Description = "a SHA-256 or SHA-512; required for a URL",
            HelpName = "DIGEST",
        };
        Option<string?> target = Target("the node that gets it (default: this one)");
        var command = new CommandWithExamples(
            "image", "Download an image before a VM needs it.", "kctl pull image debian-13") { image, sha256, target };
        return command.Does(open, (parsed, session) =>
        {
            string wanted = UserFiles.Image(session, parsed.Required(image))!;
            var request = new PullImageRequest { Image = wanted, Sha256 = parsed.GetValue(sha256), TargetNode = parsed.GetValue(target) };
            Reply<ImageInfo> body = LongRequest.Run(
                session, $"image {ShownUrl.Of(wanted)}", ("the download goes on", Next: Remedy.ListTasks),
                show => session.Client.PullImage(request, show));
            session.Print(body, ImageText.WritePulled, i => i.Name);
        });
    }

    public static Command BuildDelete(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the image, as kctl get images shows it");
        Option<string?> target = Target("delete only the copy of this node");
        var command = new CommandWithExamples(
            "image", "Delete an image on all nodes. VMs made from it keep their disks.", "kctl delete image debian-13") { name, target };
        return command.Does(open, (parsed, session) =>
        {
            session.PrintReceipt(session.Client.DeleteImage(parsed.Required(name), parsed.GetValue(target)));
        });
    }

    private static Option<string?> Target(string description) => new("--target-node") { Description = description, HelpName = "NODE" };
}
