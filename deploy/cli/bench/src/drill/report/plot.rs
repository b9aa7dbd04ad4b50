//! Draws an SVG plot with two axes, data points and marker lines.

/// The size of the image, followed by the bounds of the plot area.
const SIZE: (f64, f64) = (760.0, 250.0);
const LEFT: f64 = 60.0;
const RIGHT: f64 = 740.0;
const TOP: f64 = 40.0;
const BOTTOM: f64 = 210.0;
/// The maximum number of steps on an axis.
const STEPS_MAX: f64 = 10.0;

/// A value range with round tick marks.
#[derive(Clone, Copy)]
pub struct Axis {
    from: f64,
    to: f64,
    step: f64,
}

/// A plot under construction. Text arguments are inserted as markup, without escaping.
pub struct Plot {
    x: Axis,
    y: Axis,
    markup: String,
}

impl Axis {
    /// Returns an axis that covers `from` and `to`, with steps of at least `unit`.
    pub fn covering(from: f64, to: f64, unit: f64) -> Self {
        let steps =
            (0..).map(|count: i32| unit * [1.0, 2.0, 5.0][count as usize % 3] * 10_f64.powi(count / 3));
        let step = steps
            .take(60)
            .find(|step| (to - from) / step <= STEPS_MAX)
            .unwrap_or(unit);
        let from = (from / step).floor() * step;
        Self {
            from,
            to: ((to / step).ceil() * step).max(from + step),
            step,
        }
    }

    fn ticks(self) -> impl Iterator<Item = f64> {
        let all = (0..)
            .map(move |count| ((self.from + self.step * f64::from(count)) * 1000.0).round() / 1000.0 + 0.0);
        all.take_while(move |tick| *tick < self.to + self.step / 2.0)
    }

    fn fraction(self, value: f64) -> f64 {
        (value - self.from) / (self.to - self.from)
    }
}

impl Plot {
    /// Creates a plot and draws its axes.
    pub fn new((x, x_name): (Axis, &str), (y, y_name): (Axis, &str)) -> Self {
        let mut plot = Self {
            x,
            y,
            markup: String::new(),
        };
        for tick in x.ticks() {
            let at = plot.x_pixel(tick);
            plot.markup += &format!(
                r#"<text class="x" x="{at:.1}" y="{}">{tick}</text>"#,
                BOTTOM + 16.0
            );
        }
        for tick in y.ticks() {
            let at = plot.y_pixel(tick);
            plot.markup += &format!(r#"<path class="grid" d="M{LEFT} {at:.1}H{RIGHT}"/>"#);
            plot.markup += &format!(r#"<text class="y" x="{}" y="{at:.1}">{tick}</text>"#, LEFT - 10.0);
        }
        plot.markup += &format!(
            r#"<text x="0" y="12">{y_name}</text><text text-anchor="end" x="{RIGHT}" y="245">{x_name}</text>"#
        );
        plot
    }

    fn x_pixel(&self, x: f64) -> f64 {
        LEFT + self.x.fraction(x) * (RIGHT - LEFT)
    }

    fn y_pixel(&self, y: f64) -> f64 {
        BOTTOM - self.y.fraction(y) * (BOTTOM - TOP)
    }

    /// Draws points connected by a line, each with a tooltip.
    pub fn series(&mut self, class: &str, points: &[(f64, f64, String)]) {
        let pixels: Vec<_> = points
            .iter()
            .map(|(x, y, tooltip)| (self.x_pixel(*x), self.y_pixel(*y), tooltip))
            .collect();
        let line: Vec<String> = pixels.iter().map(|(x, y, _)| format!("{x:.1},{y:.1}")).collect();
        self.markup += &format!(r#"<g class="{class}"><polyline points="{}"/>"#, line.join(" "));
        for (x, y, tooltip) in pixels {
            self.markup +=
                &format!(r#"<circle cx="{x:.1}" cy="{y:.1}" r="3"><title>{tooltip}</title></circle>"#);
        }
        self.markup += "</g>";
    }

    /// Draws a vertical marker line.
    pub fn vertical_line(&mut self, class: &str, x: f64, tooltip: &str) {
        let at = self.x_pixel(x);
        self.markup += &format!(
            r#"<path class="mark {class}" d="M{at:.1} {}V{BOTTOM}"><title>{tooltip}</title></path>"#,
            TOP - 10.0
        );
    }

    /// Draws a labelled horizontal line.
    pub fn horizontal_line(&mut self, y: f64, name: &str) {
        let at = self.y_pixel(y);
        self.markup += &format!(r#"<path class="mark" d="M{LEFT} {at:.1}H{RIGHT}"/>"#);
        self.markup += &format!(
            r#"<text text-anchor="end" x="{RIGHT}" y="{:.1}">{name}</text>"#,
            at - 5.0
        );
    }

    /// Returns the finished SVG element.
    pub fn svg(self, label: &str) -> String {
        format!(
            r#"<svg viewBox="0 0 {} {}" role="img" aria-label="{label}">{}</svg>"#,
            SIZE.0, SIZE.1, self.markup
        )
    }
}
