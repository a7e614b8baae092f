//! Tests the table parser on the formats that spreadsheets and other tools produce.

use super::*;
use crate::names::Account;
use crate::text::amount::decimal;
use crate::tokens::Token;

const A: &str = "0x305498f8e08BC65DBacb4514475E01AFbE03f575";
const B: &str = "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed";
/// The token `gold`, or `@g`. It has the symbol GLD, and six decimals.
pub(super) const GOLD: Address = Address::repeat_byte(0x60);

/// The rows of a table in which `@a` and `@b` stand for addresses, and `bob` is the name of the second.
pub(super) fn read_with(text: &str, mark: Option<Mark>) -> Outcome<Vec<Row>> {
    let table = table(text, mark, None)?;
    table.faults.demand_none("list.csv").map(|()| table.rows)
}

fn table(text: &str, mark: Option<Mark>, amount_title: Option<&str>) -> Outcome<Table> {
    let text =
        decode_text(text.replace("@a", A).replace("@b", B).replace("@g", &GOLD.to_string()).as_bytes())?;
    let resolve = |name: &str| match name {
        "bob" => Ok(B.parse().unwrap()),
        _ => Err(Failure::failed("unknown_name", format!("no account is called {name}"))),
    };
    let contract = Account { name: "gold".parse().ok(), address: GOLD };
    let known = [Token { contract, symbol: "GLD".to_owned(), decimals: 6, has_decimals: true }];
    let find = |text: &str| {
        if text == "gold" || text == GOLD.to_string() {
            Ok(known[0].clone())
        } else {
            Err(Failure::usage("not_a_token", "it is no token"))
        }
    };
    Reader::new(&Units::of_coin(), mark, 5, &resolve)
        .with_tokens(&Tokens::new(None, &known, &find))
        .with_amount_column(amount_title)
        .read(&text)
}

fn amounts(text: &str, mark: Option<Mark>) -> Vec<String> {
    let rows = read_with(text, mark).unwrap_or_else(|failure| panic!("{text}: {failure}"));
    rows.iter().map(|row| decimal(row.amount, 18)).collect()
}

#[test]
fn every_table_format_parses_to_the_same_payments() {
    for text in [
        "to,amount\n@a,12.5\n@b,1234.5\n",
        "To;Amount;Note\r\n@a;12,50;Miete, März\r\n@b;1.234,50;Gehalt\r\n",
        "\u{feff}Salaries in March,,\n,,\nname,address,amount\nOne,@a,12.50\n,,\n\nTwo,@b,\"1,234.50\"\n",
        "sep=;\n# exported today\nAMOUNT ; Recipient \n12,5 ; @a\n1\u{a0}234,5; Bob\n",
        "recipient\taddress\tamount\tinvoice\nAnn Smith\t@a\t12.5 SYN\t7\nBob\t@b\tSYN 1'234.5\t8\n",
        "recipient,address,amount\n@a,Main Street 1,12.5\n@b,,1234.5\n",
        "\"to\",\"amount\"\r\"@a\",\"12,5\"\r\"@b\",\"1234,5\"",
        "to,Amount (gwei),\n@a,12500000000,\n@b,1234500000000,\n",
        "to,amount,unit\n@a,１２．５,syn\n@b,1234500000000,gwei\n",
        "```csv\nto,amount\n@a,12.5\nto,amount\n@b,1234.5\n```\n",
        "@a 12.5\n@b = 1234.5 SYN\n",
        "wallet value\n@a  12,5\nbob 1234,5\n",
        "receiver,Net amount,Business unit\n@a,125e-01,HR\n@b,1234.5,IT\n",
        "to,Amount due,wallet,name\n@a,12.5,@b,Dai\n@b,1234.5,@a,Gold\n",
        "@a,12.5\n@b,1234500000000,gwei\n",
        "to,Amount earned 2026-04 After Tax,contract type\n@a,12.5,Gold\n@b,1234.5,full-time\n",
        "@a,12.5\n@b,1234.5\n",
        "to,Amount,Amount in words,Due,Pos\n@a,12.5,twelve,31.3.2026,1\n@b,1234.5,many,2026-03-31,2\n",
        "Year,Employee ID,to,amount,Status\n2026,17,@a,12.5,not paid\n2026,4,@b,1234.5,Not paid\n",
        "March\nFrom,Holder,Amount,Note\n@b,@a,12.5,@b\n@a,@b,1234.5,\n",
        "\"to\", \"amount\", \"note\"\n \"@a\", 12.5, \"a, \"\"b\"\"\"\n@b,  \"1,234.50\" , 5\" disk\n",
        "Recipient,Wallet,Amount\nAnna,@a,12.5\nBob,@b,1234.5\n",
        "to,Amount (smallest unit)\n@a,12500000000000000000\n@b,1234500000000000000000 wei\n",
        "to,amount,invoice\n// checked\n@a,12.5,#17\n@b,1234.5,#18\n",
        "Salaries 2026\n\n@a;12,5;1.3.2026;Invoice 12\nbob;1234,5;2.3.2026;total of March\n",
        "12,5\t@a\n1.234,5\t@b\n",
        "Prepared by Wei Zhang\n@a,12.5,INV 1001\n@b,1234.5,rent 3\n",
        "To:,Accounts,Total amount:,15\nAddress,Amount,Phone\n@a,12.5,+49 170 1234567\n@b,1234.5,\n",
        "to,Amount left,Memo,Status\n@a,12.5,10 GB,not been paid\n@b,1234.5,,not been paid\n",
        "to,amount,Paid,Period,Order,Tax\n@a,12.5,,May 2026,PO-17,19%\n@b,1234.5,no,31-Mar,#18,7%\n",
    ] {
        assert_eq!(amounts(text, None), ["12.5", "1234.5"], "{text}");
        let recipients: Vec<String> =
            read_with(text, None).unwrap().iter().map(|row| row.to.to_string()).collect();
        assert_eq!(recipients, [A, B], "{text}");
    }
}

#[test]
fn non_ascii_notes_are_preserved_in_every_encoding() {
    let text = "to;amount;note\r\nbob;1;März 5 €\r\n";
    let wide: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [text.as_bytes(), &wide, b"to;amount;note\r\nbob;1;M\xe4rz 5 \x80\r\n"] {
        assert_eq!(read_with(&decode_text(bytes).unwrap(), None).unwrap()[0].note, "März 5 €");
    }
    assert_eq!(decode_text(b"PK\x03\x04\0\0").unwrap_err().next_step(), Some("save the sheet as CSV"));
}

#[test]
fn the_decimal_mark_is_inferred_from_other_amounts_or_set_by_the_flag() {
    assert_eq!(amounts("@a;1.000\n@b;2,5", None), ["1000", "2.5"]);
    assert_eq!(amounts("@a;1.000\n@b;2.5", None), ["1", "2.5"]);
    assert_eq!(amounts("@a;1,000\n@b;12,34,567", None), ["1000", "1234567"]);
    assert_eq!(amounts("@a;0,125\n@b;1234,000", None), ["0.125", "1234"]);
    assert_eq!(amounts("@a;1.000", Some(Mark::Comma)), ["1000"]);
    assert_eq!(amounts("@a;1.000", Some(Mark::Point)), ["1"]);
    assert!(read_with("@a;2,5", Some(Mark::Point)).is_err());
}

#[test]
fn an_invalid_row_is_reported_with_its_row_number() {
    for (text, expected_error) in [
        (
            "to;amount\n@a;7\n@b;1.000",
            "row 3: 1.000 is ambiguous: it is 1 with --decimal point, and 1000 with",
        ),
        ("to,amount,note\n@a,7,\"two\nlines\"\n\n\n@b,\"1,000\"", "row 5: 1,000 is ambiguous"),
        ("to;amount\n@a;7.5\n@b;1,5", "row 3: 1,5 needs a decimal comma, but row 2"),
        ("to,amount\n2.75917E+47,8", "row 2: \"2.75917E+47\" is an address that the spreadsheet turned"),
        ("2,75917E+47;8\n@a;1", "row 1: \"2,75917E+47\" is an address"),
        ("to,amount\n@a,7\nTotal:,7", "row 3: this is a row of totals"),
        ("to,amount\n@a,7\n,7", "row 3: this row has no recipient"),
        ("to,amount\n@a,7 EUR", "row 2: \"7 EUR\" is in a foreign unit"),
        ("to,amount\n@a,$7", "row 2: \"$7\" is in a foreign unit"),
        ("to,Amount in €\n@a,7", "row 2: \"7\" is in a foreign unit"),
        ("to,amount,currency\n@a,7,GLD", "row 2: \"GLD\" in column \"currency\" is a foreign unit"),
        ("@a,7,usd", "row 1: \"7\" is in a foreign unit"),
        ("to,amount (wei)\n@a,7 SYN", "row 2: \"7 SYN\" has another unit"),
        ("1,@a,7\n2,@b,8", "row 1: several columns hold numbers"),
        ("@a,7\n@b,8,50", "row 2: several columns hold numbers"),
        ("to,amount,Status\n@a,7,open\n@b,8,on hold", "\"on hold\" in row 3"),
        ("to,amount,paymentStatus\n@a,7,Cancelled", "\"cancelled\" in row 2"),
        ("to,amount,Paid\n@a,7,0\n@b,8,1", "some rows may not be owed"),
        ("to,amount,Status\n@a,7,Cancelled - do not pay", "some rows may not be owed"),
        ("to,amount,Status\n\u{200b}bob,7,paid", "some rows may not be owed"),
        ("to,Gross amount,Net amount\n\u{200b}bob,7,6", "several columns may hold amounts"),
        ("Employee,Amount,Approver\nbob,7,@a", "column \"Employee\" means 0x5aAe"),
        ("Employee,Amount,Approver\n\u{200b}bob,7,@a", "column \"Employee\" means 0x5aAe"),
        (&format!("Employee,Amount,Approver\n0X{},7,@a", &B[2..]), "several columns hold recipients"),
        (&format!("to,amount\n0X{},7", A[2..].replace('B', "b")), "the checksum is wrong"),
        ("to,amount,Date paid\n@a,7,\n@b,8,2026-03-31", "some rows may not be owed"),
        ("to,amount,Paid ref\n@a,7,1042\n@b,8,", "some rows may not be owed"),
        ("to,amount,State\n@a,7,Paid\n@b,8,open", "some rows may not be owed"),
        ("to,amount,is_paid\n@a,7,yes", "some rows may not be owed"),
        ("to,Amount due,Value\n@a,,7", "no column of numbers is called amount"),
        ("Amount x1000\n@a,5", "row 1: this title"),
        ("to,amount,memo\n@a,12,50 SYN", "several columns may hold amounts"),
        ("to,amount,memo\n@a,12,50", "several columns may hold amounts"),
        ("to,amount,rest\n@a,1000,=B2-400", "\"rest\": total unclear"),
        ("to,amount,remaining\n@a,1000,0\n@b,500,1", "several columns may hold amounts"),
        ("Comments,Amount\n@a,7", "no column has the title \"to\""),
        ("to,amount,Paid?\n@a,7,yes", "some rows may not be owed"),
        ("row,to,name,amount,note,result,transaction,block,fee\n2,@a,,7,,unpaid,,,", "the results of a run"),
        ("Holder,Agent,Amount\n@a,@b,7", "several columns hold recipients"),
        ("Sender,Token,Amount\n@a,@g,7", "no column has the title \"to\""),
        ("Employee,Amount,Approver\nXia,7,@a\nYan,8,@a\nZoe,9,@b", "no column has the title \"to\""),
        ("Name,Amount\nBob,7", "no column has the title \"to\""),
        ("bob,n/a\n@b,2", "row 1: \"n/a\" is not an amount"),
        ("Recipient,Wallet,Amount\nBob,@a,7", "row 2: column \"Wallet\" means 0x3054"),
        ("Recipient,Address,Amount\nBob,@a,7", "row 2: column \"Address\" means 0x3054"),
        ("Recipient,Wallet,Amount\n@a,@a,7\nBob,@a,7", "row 3: column \"Recipient\" means 0x5aAe"),
        ("name,to,amount\nAnn,@a,7\n# Sean,@b,8", "row 3: this row begins with #"),
        (",name,to,amount\n,//Sean,@b,8", "row 2: this row begins with //"),
        ("invoice,to,amount\n#17,@a,7", "row 2: this row begins with #"),
        ("#Sean,@b,8\nAnn,@a,7", "row 1: this row begins with #"),
        ("to,amount\n#@a,7\n@b,8", "row 2: this row begins with #"),
        ("to,amount (base units)\n@a,7 SYN", "has another unit"),
        ("to,amount (base units),unit\n@a,7,gwei", "has another unit"),
        ("to,amount (base units),token\n@a,7.5,gold", "more than 0 decimal places"),
        ("Amounts in base units\nto,amount,token\n@a,7,gold", "row 1: this title"),
        ("to,invoice\n@a,7", "row 1: no column of numbers is called amount"),
        ("to,amount\n@a,1,234.50", "row 2: the comma in 1,234.50 splits it"),
        ("to,amount,note\n@a,12,50,", "row 2: the comma in 12,50 splits it"),
        ("to,note,amount\n@a,rent,3,7.5", "row 2: the comma in 3,7.5"),
        ("to,note,amount\n@a,rent,3.5,7", "row 2: this row has 4 cells"),
        ("to,amount,note\n@a,1,\"rent\n@b,2,x", "row 2: a quote is not closed"),
        ("@a,1\nto,amount\n@b,2", "row 1: this row looks like a payment"),
        ("bbo,1\n@b,2", "row 1: no account is called bbo"),
        ("@a,n/a\n@b,2", "row 1: \"n/a\" is not an amount"),
        ("to,amount\n#N/A,2", "row 2: no account is called"),
        ("to,amount\n@a,-2", "row 2: \"-2\" is negative"),
        ("to,amount\n@a,(2.00)", "row 2: \"(2.00)\" is negative"),
        ("to,amount\n@a,1.25E+01", "row 2: \"1.25E+01\" has an exponent"),
        ("to,amount\n@a,1 2", "row 2: \"1 2\" is not an amount"),
        ("to,amount\n@a,3-4", "row 2: \"3-4\" is not an amount"),
        ("to,amount\n@a,1.5wei", "row 2: 1.5 has more than 0 decimal places"),
        ("to,amount\n@a,", "row 2: this row has no amount"),
        ("to,Amount (000)\n@a,7", "foreign unit, \"000\""),
        ("to,tax amount\n@a,7", "foreign unit, \"tax\""),
        ("All amounts in EUR\nto,amount\n@a,7", "row 1: this title may give the amounts the unit \"EUR\""),
        ("to,amount,what\n@a,7,@g", "in column \"what\" may name another asset"),
        ("to,amount,token\n@a,7,gold\n@b,8,", "row 3: this row names no asset"),
        ("to,amount,token,decimals\n@a,7,gold,18", "column \"decimals\" does not fit GLD"),
        ("nft,@g,@a,,7\nnative,,@b,1,", "row 1: this row transfers an NFT"),
        ("erc20,,@a,7,", "does not fit SYN"),
        ("native,@g,@a,7,", "does not fit GLD"),
        ("bob;3\n@a,1\n@b,2", "row 1: this row looks like a payment"),
        ("@a 12 500", "row 1: this row has more than a recipient and an amount"),
        ("@a,1.5e-18", "1.5e-18 has more than 18 decimal places"),
        ("to,amount,token held\n@a,7,@g", "column \"token held\""),
        ("to,amount,gas denomination\n@a,7,gwei", "column \"gas denomination\""),
        ("to,amount,paid with\n@a,7,ARB", "column \"paid with\""),
        ("native,,@a,1,500", "the comma in 1,500 splits it"),
        ("@a,7,in DAI", "may be a foreign unit"),
        ("UNI,@a,7", "may be a foreign unit"),
        ("Token,@g\nto,amount\n@a,7", "row 1: this title"),
        ("USDC payouts\nto,amount\n@a,7", "row 1: this title"),
        ("All amounts in UNI\nto,amount,currency\n@a,7,", "row 1: this title"),
        ("to,amount\n", "no row has"),
        ("", "no row has"),
        (&"@a,1\n".repeat(6), "more than 5 rows"),
    ] {
        let message = read_with(text, None).unwrap_err().to_string();
        assert!(message.contains(expected_error), "{text}: {message}");
    }
}

#[test]
fn token_amounts_are_in_the_smallest_unit_if_their_title_says_so() {
    for (title, amount) in [
        ("Amount (smallest unit)", 7),
        ("amount_base_units", 7),
        ("Amount in GLD atomic units", 7),
        ("Amount", 7_000_000),
    ] {
        let rows = read_with(&format!("to,{title},token\n@a,7,gold"), None).unwrap();
        assert_eq!((rows[0].token, rows[0].amount), (Some(GOLD), U256::from(amount)), "{title}");
    }
}

#[test]
fn a_name_is_kept_apart_from_the_note() {
    for (header, name) in [
        ("Name,Wallet", "Ann Lee"),
        ("Recipient,Wallet", "Ann Lee"),
        ("Recipient name,Recipient address", "Ann Lee"),
        ("Address,To", ""),
    ] {
        let table = table(&format!("{header},Amount,Note\nAnn Lee,@a,7,March"), None, None).unwrap();
        assert_eq!([&table.rows[0].name, &table.rows[0].note], [name, "March"], "{header}");
        assert_eq!(table.ignored.is_empty(), !name.is_empty(), "{header}");
    }
}

#[test]
fn all_invalid_rows_are_reported_at_once() {
    let failure = read_with("to,amount\n0x12,x\n@a,1\nbbo,2", None).unwrap_err();
    let faults = failure.to_json()["error"]["details"]["faults"].as_array().unwrap().clone();
    assert_eq!(faults.iter().map(|fault| fault["row"].as_u64().unwrap()).collect::<Vec<_>>(), [2, 2, 4]);
    assert_eq!(format_row_ranges([2, 2, 3, 4, 9]), "rows 2-4, 9");
}

#[test]
fn a_safe_wallet_csv_may_mix_assets_and_ignored_columns_and_rows_are_reported() {
    let rows = "erc20,@g,@a,1.5,\nnative,,@b,7.3671443180267e-05,\n";
    for header in ["token_type,token_address,receiver,amount,id\n", ""] {
        let read = read_with(&[header, rows].concat(), None).unwrap();
        let read = Vec::from_iter(read.iter().map(|row| (row.token, row.amount.to::<u64>())));
        assert_eq!(read, [(Some(GOLD), 1_500_000), (None, 73_671_443_180_267)]);
    }
    let table = table("March\nteam,to,amount,note\nAnn,@a,1.25E-05,rent", None, None).unwrap();
    assert_eq!(table.ignored, ["column \"team\"", "row 1"]);
    assert!(table.doubt.unwrap().contains("may have rounded"));
}

#[test]
fn a_numeric_id_column_is_not_mistaken_for_the_fraction_of_an_amount() {
    let file = |first: &str, second: &str| {
        format!("token_type,token_address,receiver,amount,id\nnative,,@a,{first}\nnative,,@b,{second}\n")
    };
    assert_eq!(amounts(&file("12,1", "700,2"), None), ["12", "700"]);
    assert_eq!(amounts(&file("12.25,41", "700,17"), None), ["12.25", "700"]);
    for (first, second) in [("12,50", "700,25"), ("12,5", "700,6"), ("12.5,", "700,1")] {
        let error = read_with(&file(first, second), None).unwrap_err();
        assert!(error.to_string().contains("splits it"), "{first}");
    }
}

#[test]
fn equal_errors_are_printed_once_with_a_count() {
    let failure = read_with("to,amount (EUR)\n@a,1\n@a,2.5\n@b,3\n@b,40", None).unwrap_err().to_string();
    assert_eq!(failure.matches("is in a foreign unit").count(), 1, "{failure}");
    assert!(failure.contains("and 3 more like it, in rows 3-5"), "{failure}");
    let failure = read_with("to,amount\nbob0,1\nbob1,1\nbob2,1\nbob3,1", None).unwrap_err().to_string();
    assert_eq!(failure.matches("no account is called").count(), 4, "{failure}");
}

#[test]
fn a_known_name_must_match_an_address_in_any_column() {
    let titles = ["WalletAddress", "New wallet", "SYN address", "Wallet ID", "Account", "Wallet"];
    let headers = titles.map(|title| format!("Recipient,{title}"));
    for header in &headers {
        let read = |address: &str| read_with(&format!("{header},Amount\nBob,{address},5"), None);
        assert!(read(A).unwrap_err().to_string().contains("means 0x3054"), "{header}");
        assert!(read(&A[2..]).is_err(), "{header}");
        assert_eq!(read(B).unwrap()[0].to.to_string(), B, "{header}");
    }
    for header in ["Recipient name,Recipient address", "Name,Wallet", "Payee,Address"] {
        let error = read_with(&format!("{header},Amount\nBob,@a,5"), None).unwrap_err();
        assert!(error.to_string().contains("means 0x5aAe"), "{header}");
    }
    let transaction_id = format!("0x{}", "ab".repeat(32));
    for (title, cell) in
        [("From", A), ("senderAddress", A), ("Note", A), ("Token", "@g"), ("Last id", &transaction_id)]
    {
        let rows = read_with(&format!("To,{title},Amount\nBob,{cell},5"), None).unwrap();
        assert_eq!(rows[0].to.to_string(), B, "{title}");
    }
}

#[test]
fn a_second_column_of_numbers_is_an_error_until_one_is_chosen() {
    for title in ["Remaining", "Paid out", "Net pay", "Tax amount", "Paid to date", "Invoice total", "OFFEN"]
    {
        for header in ["Wallet address,Amount", "Holder,Gross"] {
            let text = format!("{header},{title}\n@a,1000,\n@b,300,250.5 SYN\nTotal,1300,250.5");
            let error = read_with(&text, None).unwrap_err().to_string();
            assert!(
                error.contains("total 1300") && error.contains(&format!("{title}\": total 250.5")),
                "{error}"
            );
            let chosen = table(&text, None, Some(&title.to_lowercase())).unwrap();
            assert_eq!(decimal(chosen.rows[0].amount, 18), "250.5", "{text}");
        }
    }
    assert!(read_with("to,amount,remaining\n@a,1000,0", None).is_err(), "one row counts nothing");
    for cell in ["600.–", "600 UNI", "600 uni", "UNI 600", "uni 600", "Fr. 600", "$600 USD", "6E+02"] {
        let error = read_with(&format!("to;amount;other\n@a;1000;{cell}"), None).unwrap_err();
        assert!(error.to_string().contains("several columns may hold amounts"), "{cell}");
    }
}

#[test]
fn a_chosen_title_may_have_any_word_except_a_foreign_unit() {
    let written_as_unit = ["Rest (EUR)", "Rest in shib", "UNI rest", "UNI", "AMOUNT NOK", "amount_uni"];
    let joined = ["restUsd", "netusd", "NETUSD", "amountGwei", "amountCents", "Net€", "Token amount"];
    for title in written_as_unit.into_iter().chain(joined) {
        assert!(table(&format!("to,{title}\n@a,7"), None, Some(title)).unwrap().rows.is_empty(), "{title}");
    }
    assert!(table("to,amount\n@a,7", None, Some("rest")).is_err());
    for title in ["amountDue", "amountRemaining", "Amount left", "REST", "Weighted", "netBaseUnits"] {
        let amount = if title == "netBaseUnits" { "0.000000000000000007" } else { "7" };
        let rows = table(&format!("Holder,{title},fee\n@a,7,2"), None, Some(title)).unwrap().rows;
        assert_eq!((decimal(rows[0].amount, 18).as_str(), rows[0].name.as_str()), (amount, ""), "{title}");
    }
}

#[test]
fn a_chosen_column_does_not_hide_the_flags_of_paid_rows() {
    let read = |[first, second]: [&str; 2]| {
        table(&format!("to,Due,Paid\n@a,7,{first}\n@b,8,{second}"), None, Some("Due"))
    };
    for flags in
        [["1.0", "0.0"], ["1", "no"], ["400", "yes"], ["5 Jan", ""], ["chq 1042", ""], ["05.01.", ""]]
    {
        assert!(read(flags).unwrap_err().to_string().contains("may not be owed"), "{flags:?}");
    }
    for partial_payments in [["400", "1"], ["\"1,000\"", "n/a"]] {
        assert_eq!(read(partial_payments).unwrap().rows.len(), 2, "{partial_payments:?}");
    }
}

#[test]
fn a_row_that_begins_with_any_comment_mark_is_rejected() {
    for mark in ["; ", "-- ", "/* ", "%", "REM ", "<!-- ", "'#", "＃"] {
        let error = read_with(&format!("id,to,amount\n1,@a,5\n{mark}2,@b,7"), None).unwrap_err();
        assert!(error.to_string().contains("row 3: this row begins with"), "{mark}: {error}");
    }
    assert_eq!(amounts("id;to;amount\n;@a;5\n--;@b;7\nREMY;@b;8", None), ["5", "7", "8"]);
}

#[test]
fn a_row_keeps_its_further_cells_except_those_that_count_the_rows() {
    let cells = |text: &str| Vec::from_iter(read_with(text, None).unwrap().into_iter().map(|row| row.cells));
    assert_eq!(cells("no,to,amount,note\n2,@a,5,rent\n1,@b,6,food\n"), [["rent"], ["food"]]);
    assert_eq!(cells("invoice,to,amount\n17,@a,5\n18,@b,6\n"), [["17"], ["18"]]);
}

/// Checks that the table is rejected with an error that contains `expected_error`.
#[track_caller]
fn assert_rejected(text: &str, expected_error: &str) {
    let message = read_with(text, None).expect_err(text).to_string();
    assert!(message.contains(expected_error), "{text}: {message}");
}

#[test]
fn an_amount_column_without_numbers_does_not_yield_to_another() {
    for text in [
        "to,Amount due,Amount paid\n@a,,7\n@b,,8",
        "to,Amount due,Amount paid\n@a,-,7\n@b,-,8",
        "to,Gross amount,Net amount\n@a,7,\n@b,8,",
    ] {
        assert_rejected(text, "several columns may hold amounts");
    }
    assert_eq!(amounts("to,Amount due,Amount paid\n@a,7,\n@b,8,", None), ["7", "8"]);
    assert_eq!(amounts("to,Amount due,Amount in words\n@a,7,seven\n@b,8,eight", None), ["7", "8"]);
}

#[test]
fn a_blank_column_of_money_is_a_rival_of_the_amounts() {
    let list = |titles: &str, blank: &str| format!("to,{titles}\n@a,{blank},7\n@b,{blank},8");
    for titles in [
        "Due,Amount paid",
        "Due,Amount",
        "Amount due,Amount",
        "Unpaid,Value",
        "To be paid,Amount",
        "Balance (SYN),Invoice amount",
        "Net pay,Gross amount",
        "Balance to date,Amount",
        "Still open,Amount",
        "To transfer,Amount",
        "Due (see note),Amount",
        "Amount outstanding at due date,Amount",
        "Outstanding 30 days,Amount",
        "Amount due (with notes),Amount",
    ] {
        for blank in ["", "-", "nil", "#N/A"] {
            assert_rejected(&list(titles, blank), "several columns may hold amounts");
        }
    }
    assert_eq!(table(&list("Due,Amount", ""), None, Some("Amount")).unwrap().rows.len(), 2);

    let harmless = "Paid,Paid out,Invoice,Due date,Due by,Balance note,Payment status,Payment note,Place of work,\
        Pay period,Payout date,Payout method,Rest days,Leave balance,Bonus,Fee,";
    for title in harmless.split(',') {
        assert_eq!(amounts(&list(&format!("{title},Amount"), ""), None), ["7", "8"], "{title}");
    }
}

#[test]
fn amounts_with_a_title_such_as_paid_must_be_chosen() {
    for title in ["Amount paid", "Paid amount", "Amount sent", "Value paid"] {
        let text = format!("to,Offen,{title}\n@a,,7");
        assert_rejected(&text, "may have been paid already");
        assert_eq!(table(&text, None, Some(title)).unwrap().rows.len(), 1, "{title}");
    }
    assert_eq!(amounts("to,Amount to be paid\n@a,7", None), ["7"]);
}

#[test]
fn a_paid_row_is_recognised_by_its_cells() {
    let list =
        |title: &str, first: &str, second: &str| format!("to,amount,{title}\n@a,7,{first}\n@b,8,{second}");
    let hash = format!("0x{}", "ab".repeat(32));
    for title in ["TxID", "Tx ID", "Transaction ID", "Transaction", "Receipt"] {
        assert_rejected(&list(title, &hash, ""), "may not be owed");
    }
    assert_rejected(&list("Transaction", &hash, &hash), "may not be owed");
    for title in ["Invoice paid", "Payment sent", "Paid out", "Paid in full"] {
        assert_rejected(&list(title, "yes", "no"), "may not be owed");
    }
    assert_rejected(&list("State", "Paid 5 Jan", "open"), "may not be owed");
    assert_rejected(&list("State", "already paid", "open"), "may not be owed");

    for text in [
        list("Note", &hash, &hash),
        list("Reference", &hash, &hash),
        list("Info", &hash, ""),
        list("Invoice paid", "no", "no"),
        list("To be paid", "yes", "yes"),
        list("State", "Texas", "Ohio"),
        list("Purpose", "Paid leave", "Salary"),
    ] {
        assert_eq!(amounts(&text, None), ["7", "8"], "{text}");
    }
}

#[test]
fn a_list_is_rejected_if_two_columns_of_addresses_may_hold_the_recipients() {
    for header in [
        "Address provided by employee,Approver",
        "Address,Receiver",
        "Address,Wallet",
        "Address,Payee",
        "To,Receiver",
    ] {
        assert_rejected(&format!("{header},Amount\n@a,@b,7"), "several columns hold recipients");
    }
    assert_rejected("Paid by wallet,Amount\n@a,7", "no column has the title \"to\"");

    for text in ["Address,Receiver,Amount\n@a,@a,7", "Holder,Approved by,Amount\n@a,@b,7"] {
        assert_eq!(read_with(text, None).unwrap()[0].to.to_string(), A, "{text}");
    }
}

#[test]
fn amounts_that_happen_to_count_the_rows_are_rivals() {
    assert_rejected("to,Amount,Paid\n@a,10,1\n@b,2,2", "several columns may hold amounts");
    assert_eq!(amounts("to,Amount,Payment #\n@a,10,1\n@b,2,2", None), ["10", "2"]);
}

#[test]
fn a_trailing_separator_does_not_forbid_a_repeated_address() {
    assert_eq!(amounts("Holder,Amount,\n@a,7,\n@a,8,", None), ["7", "8"]);
    assert_rejected("Holder,Amount,\n@a,7,Xia\n@a,8,Yan", "no column has the title \"to\"");
}
