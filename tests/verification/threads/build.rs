fn main() {
    println!("cargo::rustc-cfg=threads");
}
