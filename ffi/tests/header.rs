//! include/zkcoord.h is generated from preamble.h and src/. `UPDATE_HEADER=1` updates it.

#![allow(clippy::unwrap_used, reason = "a test that cannot set up has failed")]

use std::fs;
use std::path::{Path, PathBuf};

use quote::ToTokens;
use syn::parse::{Parse, ParseStream, Result};
use syn::{Attribute, Block, FnArg, Item, ReturnType, Signature, Token, Visibility, parse_quote};

const CRATE: &str = env!("CARGO_MANIFEST_DIR");

#[test]
fn the_header_is_up_to_date() {
    let path = Path::new(CRATE).join("../include/zkcoord.h");
    let wanted = generate();
    if std::env::var_os("UPDATE_HEADER").is_some() {
        fs::write(&path, &wanted).unwrap();
    }
    let found = fs::read_to_string(&path).unwrap_or_default();
    let same = wanted.lines().zip(found.lines()).take_while(|(a, b)| a == b).count();
    assert!(
        wanted == found,
        "include/zkcoord.h differs from line {} on; run UPDATE_HEADER=1 cargo test -p zkcoord-ffi --test header",
        same + 1
    );
}

fn generate() -> String {
    let mut config = cbindgen::Config::from_file(format!("{CRATE}/cbindgen.toml")).unwrap();
    let preamble = preamble();
    config.after_includes = Some(preamble.clone());
    let expanded = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join("header");
    let source = Path::new(CRATE).join("src");
    expand_folder(&source, &expanded);
    let mut header = Vec::new();
    let builder = cbindgen::Builder::new().with_src(expanded.join("lib.rs")).with_config(config);
    builder.generate().unwrap().write(&mut header);
    let header = String::from_utf8(header).unwrap();
    let (start, declarations) = header.split_at(header.find(&preamble).unwrap() + preamble.len());
    format!("{}\n\n{}", start.trim_end(), grouped(declarations.trim_start(), &sections(&source, &expanded)))
}

fn preamble() -> String {
    let text = fs::read_to_string(format!("{CRATE}/preamble.h")).unwrap();
    text.replace("@VERSION@", env!("CARGO_PKG_VERSION"))
        .replace("@MAJOR@", env!("CARGO_PKG_VERSION_MAJOR"))
        .replace("@MINOR@", env!("CARGO_PKG_VERSION_MINOR"))
        .replace("@PATCH@", env!("CARGO_PKG_VERSION_PATCH"))
}

/// The declarations of one module, in the order of its file, where an asynchronous function follows its blocking form.
struct Section {
    title: String,
    names: Vec<String>,
}

/// Returns the sections of the modules that `folder` declares public, in the order of their declarations.
fn sections(folder: &Path, expanded: &Path) -> Vec<Section> {
    let root = ["lib.rs", "mod.rs"].map(|name| folder.join(name)).into_iter().find(|path| path.exists());
    let modules = syn::parse_file(&fs::read_to_string(root.unwrap()).unwrap()).unwrap().items;
    let public = modules.into_iter().filter_map(|item| match item {
        Item::Mod(module) if matches!(module.vis, Visibility::Public(_)) => Some(module.ident.to_string()),
        _ => None,
    });
    let section = |name: String| {
        let (path, file) = (folder.join(&name), format!("{name}.rs"));
        if path.is_dir() {
            return sections(&path, &expanded.join(&name));
        }
        let text = fs::read_to_string(folder.join(&file)).unwrap();
        let title = text.lines().next().unwrap().trim_start_matches("//! ").trim_end_matches('.').to_owned();
        let items = syn::parse_file(&fs::read_to_string(expanded.join(file)).unwrap()).unwrap().items;
        vec![Section { title, names: items.iter().filter_map(name_of).collect() }]
    };
    public.flat_map(section).collect()
}

fn name_of(item: &Item) -> Option<String> {
    let name = match item {
        Item::Fn(function) => &function.sig.ident,
        Item::Struct(item) => &item.ident,
        Item::Enum(item) => &item.ident,
        Item::Type(item) => &item.ident,
        _ => return None,
    };
    Some(name.to_string())
}

/// Puts each type before the functions of its module. cbindgen declares all types first.
fn grouped(declarations: &str, sections: &[Section]) -> String {
    let (declarations, end) = declarations.rsplit_once("\n\n#ifdef __cplusplus").unwrap();
    let declarations = declarations.replacen(&format!("{OPEN}\n\n"), "", 1);
    let mut left: Vec<&str> = declarations.split("\n\n").collect();
    let mut text = OPEN.to_owned();
    for Section { title, names } in sections {
        text += &format!("\n\n/* {title} {} */", "-".repeat(113_usize.saturating_sub(title.len())));
        for name in names {
            if let Some(index) = left.iter().position(|declaration| declares(declaration, name)) {
                text = text + "\n\n" + left.remove(index);
            }
        }
    }
    assert!(left.is_empty(), "declarations without a section: {left:#?}");
    format!("{text}\n\n#ifdef __cplusplus{end}")
}

const OPEN: &str = "#ifdef __cplusplus\nextern \"C\" {\n#endif // __cplusplus";

/// Returns whether this is the declaration of `name`.
fn declares(declaration: &str, name: &str) -> bool {
    let code = declaration.split_once("*/\n").map_or(declaration, |(_, code)| code);
    match code.strip_prefix("typedef ") {
        Some(code) => code.contains(&format!("(*{name})(")) || code.ends_with(&format!(" {name};")),
        None => code.contains(&format!(" {name}(")) || code.contains(&format!(" *{name}(")),
    }
}

/// Copies the sources with every `exported!` expanded, which cbindgen does not do.
fn expand_folder(from: &Path, to: &Path) {
    fs::create_dir_all(to).unwrap();
    for entry in fs::read_dir(from).unwrap() {
        let path = entry.unwrap().path();
        let to = to.join(path.file_name().unwrap());
        if path.is_dir() {
            expand_folder(&path, &to);
        } else {
            fs::write(to, expand_file(&path)).unwrap();
        }
    }
}

fn expand_file(path: &Path) -> String {
    let mut file = syn::parse_file(&fs::read_to_string(path).unwrap()).unwrap();
    let expand = |item| match item {
        Item::Macro(item) if item.mac.path.is_ident("exported") => match item.mac.parse_body() {
            Ok(Exported(functions)) => functions,
            Err(error) => panic!("{}: {error}: {}", path.display(), item.mac.tokens),
        },
        item => vec![item],
    };
    file.items = file.items.into_iter().flat_map(expand).collect();
    file.to_token_stream().to_string()
}

/// The functions of one `exported!`, without their bodies. src/exported.rs describes its forms.
struct Exported(Vec<Item>);

impl Parse for Exported {
    fn parse(input: ParseStream<'_>) -> Result<Exported> {
        let first: Function = input.parse()?;
        let mut functions = vec![first.expand()];
        if !input.is_empty() {
            let second: Function = input.parse()?;
            functions.push(second.completed_by(&first).expand());
        }
        Ok(Exported(functions))
    }
}

/// A function as `exported!` declares it.
struct Function {
    docs: Vec<Attribute>,
    signature: Signature,
}

impl Parse for Function {
    fn parse(input: ParseStream<'_>) -> Result<Function> {
        let (docs, signature) = (input.call(Attribute::parse_outer)?, input.parse()?);
        if input.parse::<Option<Token![;]>>()?.is_none() {
            input.parse::<Block>()?;
        }
        Ok(Function { docs, signature })
    }
}

impl Function {
    /// Adds what the second function of a pair has in common with the first.
    fn completed_by(mut self, first: &Function) -> Function {
        let inherited = first.signature.inputs.iter().cloned();
        if self.signature.asyncness.is_some() {
            let doc = format!(" The asynchronous form of {}().", first.signature.ident);
            self.docs.insert(0, parse_quote!(#[doc = #doc]));
            self.signature.inputs.extend(inherited);
        } else {
            let own = std::mem::take(&mut self.signature.inputs);
            self.signature.inputs = inherited.chain(own).collect();
            self.signature.output = first.signature.output.clone();
        }
        self
    }

    /// Returns the function with the parameters that it has in C.
    fn expand(&self) -> Item {
        let (docs, name) = (&self.docs, &self.signature.ident);
        let parameters = match self.signature.asyncness {
            Some(_) => self.async_parameters(),
            None => self.parameters(),
        };
        parse_quote! {
            #(#docs)*
            #[unsafe(no_mangle)]
            pub unsafe extern "C" fn #name(#(#parameters,)* err: *mut *mut zkcoord_error) -> zkcoord_status {}
        }
    }

    fn parameters(&self) -> Vec<FnArg> {
        let mut parameters: Vec<FnArg> = self.signature.inputs.iter().cloned().collect();
        if let ReturnType::Type(_, out) = &self.signature.output {
            parameters.push(parse_quote!(out: *mut #out));
        }
        parameters
    }

    fn async_parameters(&self) -> Vec<FnArg> {
        let mut parameters: Vec<FnArg> = self.signature.inputs.iter().cloned().collect();
        // `done` comes first in exported!.
        parameters.rotate_left(1);
        let user_data: FnArg = parse_quote!(user_data: *mut c_void);
        parameters.extend([
            user_data,
            parse_quote!(destroy: zkcoord_destroy_fn),
            parse_quote!(op: *mut *mut zkcoord_op),
        ]);
        parameters
    }
}

#[test]
fn the_documented_defaults_are_those_of_the_core() {
    let header = include_str!("../../include/zkcoord.h").replace("\n * ", " ");
    for (function, option, value) in zkcoord_core::defaults::all() {
        let setter =
            format!("zkcoord_{function}_options_set_{option}(").replace("connect_options", "options");
        let before = &header[..header.find(&format!("zkcoord_status {setter}")).expect(&setter)];
        let comment = &before[before.rfind("/**").expect(&setter)..];
        let value = match value {
            zkcoord_core::ArgumentValue::Duration(time) => time.as_millis().to_string(),
            value => value.to_string(),
        };
        let forms = ["Default: #.", "Default: #,", "#, the default"];
        assert!(forms.iter().any(|form| comment.contains(&form.replace('#', &value))), "{value}: {comment}");
    }
}
