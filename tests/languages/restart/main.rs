//! A holder in Rust that never looks at its guard. ../README.md describes it.

fn main() -> zkcoord::Result<()> {
    let arguments: Vec<String> = std::env::args().collect();
    let client = zkcoord::Client::builder(&arguments[1]).connect().wait()?;
    let _guard = client.mutex(&arguments[2]).acquire().wait()?;
    println!("locked");
    std::io::stdin().lines().for_each(drop);
    Ok(())
}
