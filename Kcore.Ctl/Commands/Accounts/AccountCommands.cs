using System.Collections.Immutable;
using System.CommandLine;
using Kcore.Client;
using Kcore.Contracts;
using Kcore.Ctl.Commands.Arguments;
using Kcore.Ctl.Commands.Help;
using Kcore.Ctl.Output;

namespace Kcore.Ctl.Commands.Accounts;

/// <summary>Commands for users and for tokens.</summary>
internal sealed class AccountCommands(
    string kind,
    string example,
    string creation,
    Func<KcoreClient, CreateAccountRequest, Reply<AccountReceipt>> create,
    Func<KcoreClient, Reply<ImmutableArray<AccountInfo>>> list)
{
    public static AccountCommands Users { get; } = new(
        "user",
        "support",
        "Create a user of the web UI, and print a login link that works once. An existing user gets another link.",
        (client, request) => client.CreateUser(request),
        client => client.ListUsers());

    public static AccountCommands Tokens { get; } = new(
        "token",
        "ci",
        "Create a token for the API and for kctl on other computers.",
        (client, request) => client.CreateToken(request),
        client => client.ListTokens());

    public Command BuildCreate(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create($"name of the {kind}, which events show");
        (Option<string?> role, Option<string[]> vms) = RightsOptions();
        var expires = new Option<string?>("--expires")
        {
            Description = "end the access after this time (default: 90d for a token, never for a user)",
            HelpName = "DURATION",
        };
        var command = new CommandWithExamples(
            kind, creation, $"kctl create {kind} {example} --role viewer", $"kctl create {kind} shop --role operator --vms 'shop-*' --expires 30d")
        {
            name, role, vms, expires,
        };
        return command.Does(open, (parsed, session) =>
        {
            var request = new CreateAccountRequest
            {
                Name = parsed.Required(name),
                Role = parsed.GetValue(role),
                Vms = PatternsOf(parsed.GetValue(vms)),
                ExpiresAfterSeconds = parsed.GetValue(expires) is { } text ? SecondsOf(text) : null,
            };
            if (session.Format == OutputFormat.Name)
            {
                throw CommandFailure.Instead("the secret is shown only once: -o name does not apply", "name", "json");
            }

            session.Print(create(session.Client, request), Write, name: null);
        });
    }

    public static Command BuildSetUser(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the user");
        (Option<string?> role, Option<string[]> vms) = RightsOptions();
        var reset = new Option<bool>("--reset-totp") { Description = "remove the second factor, for example after the loss of a phone" };
        var expires = new Option<string?>("--expires")
        {
            Description = "end the access after this time, counted from now; never: do not end it",
            HelpName = "DURATION",
        };
        var command = new CommandWithExamples(
            "user", "Change the role or the expiry of a user, or reset the second factor.",
            "kctl set user anna --role operator --vms '*'", "kctl set user anna --reset-totp")
        {
            name, role, vms, expires, reset,
        };
        return command.Does(open, (parsed, session) =>
        {
            string user = parsed.Required(name);
            var request = new SetUserRequest
            {
                Role = parsed.GetValue(role),
                Vms = PatternsOf(parsed.GetValue(vms)),
                ExpiresAfterSeconds = parsed.GetValue(expires)?.Trim() switch
                {
                    null => null,
                    string text when text.Equals("never", StringComparison.OrdinalIgnoreCase) => 0,
                    string text => RenewalOf(text, Remedy.Run($"kctl set user {ShellWord.Of(user)} --expires 90d")),
                },
                ResetTotp = parsed.GetValue(reset),
            };
            session.PrintReceipt(request is { Role: null, Vms: null, ExpiresAfterSeconds: null, ResetTotp: false }
                ? throw CommandFailure.Invalid("give --role, --vms, --expires or --reset-totp", Remedy.Run("kctl set user --help"))
                : session.Client.SetUser(user, request));
        });
    }

    public static Command BuildRenewal(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create("the token");
        var expires = new Option<string?>("--expires") { Description = "end the access after this time, counted from now (required)", HelpName = "DURATION" };
        var command = new CommandWithExamples("token", "Renew a token. Its secret stays the same.", "kctl set token ci --expires 90d") { name, expires };
        return command.Does(open, (parsed, session) =>
        {
            string token = parsed.Required(name);
            long seconds = RenewalOf(parsed.Required(expires), Remedy.RenewToken(token));
            session.PrintReceipt(session.Client.RenewToken(token, new RenewTokenRequest { ExpiresAfterSeconds = seconds }));
        });
    }

    public Command BuildGet(Func<ParseResult, Session> open) =>
        new CommandWithExamples($"{kind}s", $"List the {kind}s with their roles.", $"kctl get {kind}s").Does(open, (_, session) => session.PrintList(
            list(session.Client), (output, all) => WriteList(output, all, session.Times), a => a.Name));

    public Command BuildDelete(Func<ParseResult, Session> open)
    {
        Argument<string?> name = NameArgument.Create($"the {kind}");
        string description = this == Tokens
            ? "Delete a token, and end its open connections."
            : "Delete a user with the tokens of this user, and end their open connections.";
        var command = new CommandWithExamples(kind, description, $"kctl delete {kind} {example}") { name };
        if (this == Tokens)
        {
            return command.Does(open, (parsed, session) => session.PrintReceipt(session.Client.DeleteToken(parsed.Required(name))));
        }

        var tokens = new Option<bool?>("--tokens") { Description = "also delete the tokens of this user (default)" };
        var keep = new Option<bool?>("--keep-tokens")
        {
            Description = "keep the tokens of this user with their present rights. They then belong to no user",
        };
        command.Add(tokens);
        command.Add(keep);
        return command.Does(open, (parsed, session) =>
        {
            bool keeps = parsed.GetValue(keep) ?? parsed.GetValue(tokens) == false;
            if (parsed.GetValue(tokens) == keeps)
            {
                throw CommandFailure.Invalid("--tokens and --keep-tokens exclude each other", Remedy.Run("kctl delete user --help"));
            }

            session.PrintReceipt(session.Client.DeleteUser(parsed.Required(name), keeps));
        });
    }

    /// <summary>Creates the user <c>admin</c> and prints its link, unless the cluster has a user with this role.</summary>
    public static void CreateFirstAdmin(KcoreClient client, TextWriter output)
    {
        const string Admin = "admin";
        try
        {
            if (!client.ListUsers().Value.Any(user => user.Role == Admin))
            {
                Write(output, client.CreateUser(new CreateAccountRequest { Name = Admin, Role = Admin }).Value);
            }
        }
        catch (ProblemException e) when (e.Problem.Code is ErrorCode.PermissionDenied or ErrorCode.AlreadyExists or ErrorCode.FailedPrecondition)
        {
            // HTTPS is on nevertheless, so the command has not failed.
            output.WriteLine(Printable.Of($"The cluster has no admin user, and none was created: {e.Problem.Message}"));
        }
    }

    private static (Option<string?> Role, Option<string[]> Vms) RightsOptions() => (
        new("--role") { Description = "viewer reads, operator manages VMs, admin may do everything", HelpName = "ROLE" },
        new("--vms")
        {
            Description = "limit the role to these VMs; shop-* stands for all names that begin with shop-; repeatable",
            HelpName = "PATTERN",
        });

    private static ImmutableArray<string>? PatternsOf(string[]? given) =>
        given is { Length: > 0 } ? [.. given.SelectMany(p => p.Split(','))] : null;

    /// <summary>Other durations without a unit are seconds, which would lock the account out.</summary>
    private static long RenewalOf(string text, Remedy next)
    {
        long seconds = text is [.., char unit] && char.IsAsciiLetter(unit) ? SecondsOf(text) : 0;
        return seconds > 0
            ? seconds
            : throw CommandFailure.Invalid($"--expires needs a time above 0 with a unit, such as 90d, and not '{text}'", next);
    }

    private static long SecondsOf(string text) => (long)Durations.Parse(text, TimeSpan.FromDays(3650), sample: "90d").TotalSeconds;

    private static void Write(TextWriter output, AccountReceipt receipt)
    {
        output.WriteLine(Printable.Of(receipt.Link is null
            ? $"{receipt.Verb} Token '{receipt.Name}'. It is shown only now, and works until {EventText.Time(receipt.ExpiresAt)}:"
            : $"{receipt.Verb} User '{receipt.Name}'. This link works once, until {EventText.Time(receipt.ExpiresAt)}:"));
        output.WriteLine(Printable.Of(receipt.Link ?? receipt.Token ?? ""));
    }

    private void WriteList(TextWriter output, ImmutableArray<AccountInfo> accounts, TimeText times)
    {
        if (accounts.IsEmpty)
        {
            output.WriteLine($"There are no {kind}s.");
            return;
        }

        ImmutableArray<string> titles = ["NAME", "ROLE", "VMS", "EXPIRES", this == Tokens ? "CREATOR" : "TOTP"];
        Table.Write(output, [.. titles.Select(title => new Column(title))], accounts.Select(a => ImmutableArray.Create(
            a.Name,
            a.Role,
            a.Vms is [] ? "none" : string.Join(',', a.Vms ?? ["*"]),
            a.ExpiresAt is not { } end ? "never" : end <= times.Now ? "expired" : times.In(end),
            this == Users ? a.HasTotp == true ? "yes" : "no"
                : a.User is null || a.User == a.CreatedBy ? a.CreatedBy ?? "unknown" : $"{a.User} via {a.CreatedBy}")));
    }
}
