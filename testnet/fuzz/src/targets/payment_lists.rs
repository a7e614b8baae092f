//! Fuzzes payment lists, from the file's bytes to the payments.
//!
//! A list has many spellings. The payments that a list yields must not change when the wallet writes them as a
//! table and reads that table again.

use synod_client::failure::{Failure, Outcome};
use synod_hostile::Decoder;
use synod_types::address::format_address;
use synod_types::{Address, U256};
use synod_wallet::names::Account;
use synod_wallet::tables::write::{self, Cell};
use synod_wallet::tables::{Mark, Reader, Row, Tokens, decode_text};
use synod_wallet::text::amount::{Units, decimal};
use synod_wallet::tokens::Token;

use crate::oracles::parser;

/// The address of the account `bob`.
const BOB: Address = Address::repeat_byte(0xab);
/// The address of the token `gold`.
const GOLD: Address = Address::repeat_byte(0x60);
const GOLD_DECIMALS: usize = 6;
const COIN_DECIMALS: usize = 18;
/// The limit on a list's rows. It is low, so that the fuzzer reaches it.
const ROW_LIMIT: usize = 16;

/// Builds the target.
pub fn decoders() -> Vec<Decoder> {
    vec![
        list("payment list", None),
        list("payment list with decimal points", Some(Mark::Point)),
        list("payment list with decimal commas", Some(Mark::Comma)),
    ]
}

fn list(name: &'static str, mark: Option<Mark>) -> Decoder {
    parser(name, samples(mark.unwrap_or(Mark::Point)), move |bytes| {
        let Ok(rows) = read(bytes, mark) else { return false };
        assert!(!rows.is_empty() && rows.len() <= ROW_LIMIT);
        assert!(rows.is_sorted_by(|earlier, later| earlier.number < later.number));

        let table = table_of(&rows, Mark::Point);
        let again =
            read(table.as_bytes(), Some(Mark::Point)).unwrap_or_else(|failure| panic!("{failure}\n{table}"));
        let payment = |row: &Row| (row.to, row.token, row.amount);
        assert!(rows.iter().map(payment).eq(again.iter().map(payment)), "{rows:?} became {again:?}");
        true
    })
}

/// Reads a list as a wallet does that knows the account `bob` and the token `gold`.
fn read(bytes: &[u8], mark: Option<Mark>) -> Outcome<Vec<Row>> {
    let resolve = |name: &str| match name {
        "bob" => Ok(BOB),
        _ => Err(Failure::failed("unknown_name", "no account has this name")),
    };
    let contract = Account { name: "gold".parse().ok(), address: GOLD };
    let known = [Token { contract, symbol: "GLD".to_owned(), decimals: GOLD_DECIMALS, has_decimals: true }];
    let find = |text: &str| {
        if text == "gold" || text.parse() == Ok(GOLD) {
            return Ok(known[0].clone());
        }
        Err(Failure::usage("not_a_token", "no token has this name"))
    };
    let units = Units::of_coin();
    let tokens = Tokens::new(None, &known, &find);
    let table =
        Reader::new(&units, mark, ROW_LIMIT, &resolve).with_tokens(&tokens).read(&decode_text(bytes)?)?;
    table.faults.demand_none("list.csv")?;
    Ok(table.rows)
}

/// Writes payments with the wallet's own encoder.
fn table_of(rows: &[Row], mark: Mark) -> String {
    let mut table = write::format_csv_row(["to", "amount", "token"].map(Cell::Own), mark);
    for row in rows {
        let (asset, decimals) =
            if row.token.is_some() { ("gold", GOLD_DECIMALS) } else { ("SYN", COIN_DECIMALS) };
        let to = format_address(&row.to);
        let amount = decimal(row.amount, decimals);
        table += &write::format_csv_row([Cell::Own(&to), Cell::Number(&amount), Cell::Own(asset)], mark);
    }
    write::add_bom_if_needed(table)
}

/// Returns a table that the wallet wrote, in UTF-8 and in UTF-16, and the layouts of other programs.
fn samples(mark: Mark) -> Vec<Vec<u8>> {
    let row = |token, amount: u64| Row {
        number: 0,
        to: BOB,
        token,
        amount: U256::from(amount),
        note: String::new(),
        name: String::new(),
        cells: Vec::new(),
    };
    let written = table_of(&[row(None, 1_250_000_000_000_000_000), row(Some(GOLD), 7_500_000)], mark);
    let utf16 = format!("\u{feff}{written}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    let amount = if mark == Mark::Point { "1,234.50" } else { "1.234,50" };
    let others = [
        format!(
            "Salaries,,\r\nName,Recipient,Amount (gwei),Note\r\nOne,Bob,\"{amount}\",\"two\r\nlines\"\r\n"
        ),
        "sep=;\n# exported\nto;amount;unit\nbob;1250;gwei\nbob;１２;syn\n".to_owned(),
        format!("token_type,token_address,receiver,amount,id\nerc20,{GOLD},{BOB},5,\nnative,,{BOB},6,\n"),
        format!("{BOB} 12\nbob = 3 SYN\n"),
        "to\tamount\nbob\tSYN 1'234\n".to_owned(),
    ];
    let mut samples = vec![written.into_bytes(), utf16];
    samples.extend(others.map(String::into_bytes));
    samples
}
