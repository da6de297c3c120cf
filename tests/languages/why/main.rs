//! A member of a ring in Rust. ../why.test.mjs describes it.

fn main() -> zkcoord::Result<()> {
    let arguments: Vec<String> = std::env::args().collect();
    let client = zkcoord::Client::builder(&arguments[1]).connect().wait()?;
    let _held = client.mutex(&arguments[2]).acquire().wait()?; // here
    println!("held");
    std::io::stdin().lines().next();
    client.mutex(&arguments[3]).acquire().wait().map(drop)
}
